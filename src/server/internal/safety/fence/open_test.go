package fence

import (
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"go.etcd.io/raft/v3/raftpb"

	"quoin.dev/pkg/vfs"

	"quoin.dev/pkg/vfs/vfstest"
	"quoin.dev/server/errs"
	"quoin.dev/server/internal/data/lineage"
)

func open(t *testing.T, o Options, data Data) *Fence {
	t.Helper()
	f, err := Open(o, data)
	NewWithT(t).Expect(err).NotTo(HaveOccurred())
	t.Cleanup(f.Close)
	return f
}

// restoredFrom makes data that of a restored snapshot.
func restoredFrom(revision int64, data Data) Data {
	data.Origin = func() (lineage.Origin, error) { return lineage.Origin{Revision: revision}, nil }
	return data
}

func TestNewDirectoryRecordsItsOrigin(t *testing.T) {
	bootstraps := dataOf(t, 1, newDisk(t))
	bootstraps.Bootstraps = true
	for name, c := range map[string]struct {
		data              Data
		origin            lineage.Origin
		tracked, restored bool
	}{
		"it joins":         {data: dataOf(t, 1, newDisk(t)), tracked: true},
		"it bootstraps":    {data: bootstraps, origin: lineage.Empty, tracked: true},
		"it has no leader": {data: dataOf(t, 1, newDisk(t), 1), origin: lineage.Empty, tracked: true},
		"it is restored": {
			data: restoredFrom(7, dataOf(t, 1, newDisk(t))), origin: lineage.Origin{Revision: 7}, tracked: true, restored: true,
		},
		"etcd wrote its log": {data: restoredFrom(7, dataOf(t, 1, newDisk(t), 1, 2))},
	} {
		s := open(t, Options{}, c.data).State()
		NewWithT(t).Expect([]any{s.History.Origin, s.Tracked, s.Restored}).To(Equal([]any{c.origin, c.tracked, c.restored}), name)
	}
}

func TestStoredIdentityLastsOnlyWithItsData(t *testing.T) {
	served := func(disk vfs.FS) Data { return dataOf(t, 1, disk, 1, 2) }
	restored := func(revision int64) func(vfs.FS) Data {
		return func(disk vfs.FS) Data { return restoredFrom(revision, dataOf(t, 1, disk, 1)) }
	}
	for name, c := range map[string]struct {
		first, second func(vfs.FS) Data
		same          bool
	}{
		"a restart":                {served, served, true},
		"a lost log":               {served, func(disk vfs.FS) Data { return dataOf(t, 1, disk, 1) }, true},
		"another member":           {served, func(disk vfs.FS) Data { return dataOf(t, 2, disk, 1, 2) }, false},
		"another cluster":          {served, func(disk vfs.FS) Data { d := served(disk); d.ClusterID++; return d }, false},
		"a restore":                {served, restored(7), false},
		"a restart after that":     {restored(7), restored(7), true},
		"a restore of another one": {restored(7), restored(8), false},
	} {
		w, disk := NewWithT(t), newDisk(t)
		before := open(t, Options{}, c.first(disk)).State()
		after := open(t, Options{}, c.second(disk.PowerCut(nil))).State()
		w.Expect(after.Directory.ID == before.Directory.ID).To(Equal(c.same), name)
		w.Expect(after.Directory.Process()).NotTo(Equal(before.Directory.Process()), name)
		ofTheLog := open(t, Options{}, c.second(newDisk(t))).State().History
		w.Expect([]any{after.History.Origin, after.History.Spans}).To(Equal([]any{ofTheLog.Origin, ofTheLog.Spans}), name)
	}
}

func TestRestartKeepsTheTermsThatTheLogHasCompacted(t *testing.T) {
	w, m := NewWithT(t), start(t, 1, nil, 1, 2, 3, 3)
	m.state.Peers[2] = lineage.NewDirectory(0)
	w.Expect(m.flush(t.Context(), true)).To(Succeed())
	for _, c := range []struct{ entries, committed, applied, want uint64 }{
		{0, 0, 0, 6}, {1, 0, 0, 6}, {2, 7, 0, 7}, {2, 6, 8, 8}, {1, 6, 9, 7},
	} {
		data := dataOf(t, 1, m.disk.PowerCut(nil))
		data.Applied = c.applied
		w.Expect(data.Log.ApplySnapshot(snapshot(0, 4, 6).GetSnapshot())).To(Succeed())
		w.Expect(data.Log.Append(entries(7, 4, 4)[:c.entries])).To(Succeed())
		w.Expect(data.Log.SetHardState(&raftpb.HardState{Commit: new(c.committed)})).To(Succeed())
		h := open(t, Options{}, data).State().History
		w.Expect(h.Spans[:3]).To(Equal(m.state.History.Spans), "%+v", c)
		w.Expect(h.End()).To(Equal(lineage.Position{Term: 4, Index: 6 + c.entries}), "%+v", c)
		w.Expect(h.Commit).To(Equal(c.want), "%+v", c)
		w.Expect(h.Pins).To(HaveKey(uint64(2)), "an older release stored no pins")
	}
}

func TestOnlyAForcedClusterClearsTheVerdicts(t *testing.T) {
	w, m := NewWithT(t), start(t, 1, nil, 1, 2)
	m.meet(t, start(t, 2, nil, 1, 2))
	m.lose(lineage.ErrEmptied)
	m.state.VotedUpTo, m.state.Witnessed, m.state.Conflict, m.state.Directory.Resumed.Incarnation = 5, 6, "evidence", 1
	m.SetStanding(lineage.Standing{Outvoted: true})
	data, options := dataOf(t, 1, m.disk, 1, 2), Options{Forgot: lineage.ErrRolledBack}

	f := open(t, options, data)
	want := m.State()
	want.Directory.Runs = f.State().Directory.Runs
	w.Expect(f.State()).To(Equal(want))
	w.Expect(f.cause()).To(MatchError(options.Forgot))

	data.Forced = true
	f = open(t, options, data)
	got := f.State()
	w.Expect(got).To(Equal(lineage.State{
		MemberID: 1, ClusterID: 9, History: want.History, Peers: map[uint64]lineage.Directory{},
		Directory: lineage.Directory{Incarnation: 1, ID: got.Directory.ID, Runs: got.Directory.Runs},
	}))
	w.Expect(f.cause()).NotTo(MatchError(options.Forgot))
}

func TestFailedOpenClosesTheFiles(t *testing.T) {
	for name, c := range map[string]struct {
		rule      vfstest.Rule
		originErr error
		verb      string
		closes    int
	}{
		"read":        {rule: vfstest.Rule{Op: vfstest.OpOpen, Err: syscall.EACCES}, verb: "read"},
		"save":        {rule: vfstest.Rule{Op: vfstest.OpSync, Skip: 1, Err: syscall.EACCES}, verb: "save", closes: 2},
		"fingerprint": {originErr: syscall.EACCES, verb: "save", closes: 2},
	} {
		w, closes := NewWithT(t), 0
		data := dataOf(t, 1, vfstest.NewFault(newDisk(t), c.rule, vfstest.Rule{Op: vfstest.OpClose, Do: func() { closes++ }}), 1)
		data.Origin = func() (lineage.Origin, error) { return lineage.Empty, c.originErr }
		_, err := Open(Options{}, data)
		w.Expect(err).To(And(MatchError(syscall.EACCES), MatchError(HavePrefix("member: "+c.verb+" the identity"))), name)
		w.Expect(closes).To(Equal(c.closes), name)
	}
}

func TestCloseWaitsForASaveAndRejectsLaterOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, m := NewWithT(t), start(t, 1, nil, 1, 2)
		closes := m.count(vfstest.OpClose)
		m.faults.Add(vfstest.Rule{Op: vfstest.OpSync, Delay: time.Second})
		saved := background(func() error { return m.flush(t.Context(), true) })
		m.Close()
		w.Expect(<-saved).To(Succeed())
		w.Expect(closes.Load()).To(BeEquivalentTo(2))
		w.Expect(m.flush(t.Context(), true)).To(MatchError(errs.ErrStopped))
	})
}
