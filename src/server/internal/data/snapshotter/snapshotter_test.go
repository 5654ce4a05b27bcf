package snapshotter

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
	"go.uber.org/zap"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/base"
	"quoin.dev/server/internal/base/health"
	"quoin.dev/server/internal/data/store/storetest"
	"quoin.dev/storage/backend"
)

func TestLogIsKeptDuringAndAfterATransfer(t *testing.T) {
	w := NewWithT(t)
	sent := make(chan io.ReadCloser, 1)
	s := &Snapshotter{
		Config: config.Default(), Stopper: base.NewStopper(), Store: storetest.Open(t), Health: health.New(zap.NewNop()),
		Transmit: func(_ *raftpb.Message, db io.ReadCloser, _ int64) { sent <- db },
	}
	s.Send(new(raftpb.Message))
	var db io.ReadCloser
	w.Eventually(sent, "30s").Should(Receive(&db))
	_, err := io.ReadFull(db, make([]byte, 100))
	w.Expect(err).NotTo(HaveOccurred())
	now := time.Now()
	w.Expect(s.mayCompactLog(now.Add(time.Hour))).To(BeFalse())
	w.Expect(db.Close()).To(Succeed(), "in the middle of the transfer")
	w.Expect(s.mayCompactLog(now)).To(BeFalse())
	w.Expect(s.mayCompactLog(now.Add(time.Hour))).To(BeTrue())
}

// laggingRaft knows that entries are applied only up to an index.
type laggingRaft struct {
	Node
	applied uint64
}

// withLog returns a Snapshotter with an empty log and ample memory.
func withLog(t *testing.T) *Snapshotter {
	return &Snapshotter{
		Config: config.Default(), Log: raft.NewMemoryStorage(), Store: storetest.Open(t),
		AfterBytes: 256 << 20, CatchupBytes: 1 << 30, ResumePoints: func() []uint64 { return nil },
	}
}

func (r laggingRaft) Applied() uint64 { return r.applied }

// Raft learns late what was applied, and panics in an election if the log was compacted beyond that.
func TestLogIsNotCompactedBeyondRaftsAppliedIndex(t *testing.T) {
	w := NewWithT(t)
	s := withLog(t)
	s.Config.Raft.SnapshotCatchupEntries = 2
	for i := range uint64(10) {
		w.Expect(s.Log.Append([]*raftpb.Entry{{Index: new(i + 1), Term: new(uint64(1))}})).To(Succeed())
	}
	for _, c := range []struct{ applied, first uint64 }{{5, 6}, {10, 9}} {
		s.Node = laggingRaft{applied: c.applied}
		w.Expect(s.compactLog(&raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{Index: new(uint64(10))}})).To(Succeed())
		w.Expect(s.Log.FirstIndex()).To(Equal(c.first))
	}
}

func TestLogIsKeptForAFollowerWhoseDiskMayBeStalled(t *testing.T) {
	const entries, compacted, inMemory = 100, 10, 70
	probed := func(next uint64) tracker.Progress { return tracker.Progress{State: tracker.StateProbe, Next: next} }
	for name, c := range map[string]struct {
		progress     tracker.Progress
		feeds        []uint64
		silence      time.Duration
		disconnected bool
		first        uint64
	}{
		"it acknowledges":       {progress: tracker.Progress{State: tracker.StateReplicate, Next: 51}, first: entries},
		"it is probed":          {progress: probed(51), first: 51},
		"it is silent":          {progress: probed(51), silence: time.Second, first: entries},
		"it is disconnected":    {progress: probed(51), disconnected: true, first: entries},
		"it is behind the log":  {progress: probed(compacted), first: entries},
		"it exceeds the memory": {progress: probed(compacted + 1), first: entries - inMemory + 1},
		"it is fed":             {progress: probed(compacted), feeds: []uint64{80, 60}, disconnected: true, first: 61},
	} {
		t.Run(name, func(t *testing.T) {
			w, s := NewWithT(t), withLog(t)
			s.Node, s.Config.Raft.SnapshotCatchupEntries, s.CatchupBytes = laggingRaft{applied: entries}, 1, inMemory*entryOverheadBytes
			s.ResumePoints = Peers{
				Status:        func() raft.Status { return raft.Status{Progress: map[uint64]tracker.Progress{2: c.progress}} },
				FeedPositions: func() []uint64 { return c.feeds },
				Silence:       func(uint64) time.Duration { return c.silence },
				ActiveSince: func(uint64) (since time.Time) {
					if !c.disconnected {
						since = time.Now()
					}
					return since
				},
			}.ResumePoints
			for i := range uint64(entries) {
				w.Expect(s.Log.Append([]*raftpb.Entry{{Index: new(i + 1), Term: new(uint64(1))}})).To(Succeed())
			}
			w.Expect(s.Log.Compact(compacted)).To(Succeed())
			w.Expect(s.trimLog(entries)).To(Succeed())
			w.Expect(s.Log.FirstIndex()).To(Equal(c.first))
			w.Expect(s.LogBytes()).To(BeEquivalentTo((entries - c.first + 1) * entryOverheadBytes))
		})
	}
}

func TestLogOfLargeEntriesIsLimitedBySize(t *testing.T) {
	w := NewWithT(t)
	const entries = 1000
	s := withLog(t)
	s.Node = laggingRaft{applied: entries}
	value := make([]byte, 1<<20)
	for i := range uint64(entries) {
		w.Expect(s.due()).To(Equal(i >= 256), "after %d MiB", i)
		batch := []*raftpb.Entry{{Index: new(i + 1), Term: new(uint64(1)), Data: value}}
		w.Expect(s.Log.Append(batch)).To(Succeed())
		s.Count(batch)
	}
	for _, c := range []struct{ catchup, kept uint64 }{{100_000, entries - 1}, {5000, 244}, {100, 100}} {
		s.Config.Raft.SnapshotCatchupEntries = c.catchup
		w.Expect(s.compactLog(&raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{Index: new(uint64(entries))}})).To(Succeed())
		w.Expect(s.Log.FirstIndex()).To(Equal(entries - c.kept + 1))
	}
}

func TestEntriesBeyondTheMemoryAreLeftToTheWAL(t *testing.T) {
	const entries, inMemory = 100, 10
	value := make([]byte, 1000-entryOverheadBytes)
	for sending, c := range []struct {
		oldest           uint64
		maxBytes, copies int64
	}{{50, 256_000_000, 1}, {5, minTransferBytes, 0}} {
		w := NewWithT(t)
		s := withLog(t)
		s.Config.Raft.SnapshotCatchupEntries, s.CatchupBytes, s.SegmentBytes = 50, inMemory*1000, 64e6
		s.Node = laggingRaft{applied: entries}
		s.Reset(5, s.Store.Cluster())
		for range sending {
			s.transfers.begin(5)
		}
		for i := range uint64(entries) {
			w.Expect(s.Log.Append([]*raftpb.Entry{{Index: new(i + 1), Term: new(uint64(1)), Data: value}})).To(Succeed())
		}
		w.Expect(s.trimLog(entries)).To(Succeed())
		w.Expect(s.Log.FirstIndex()).To(BeEquivalentTo(entries - inMemory + 1))
		w.Expect(s.LogBytes()).To(Equal(s.CatchupBytes))
		for _, throttles := range []bool{false, true} {
			w.Expect(s.maxCatchupBytes(c.oldest, throttles)).To(Equal(c.maxBytes + s.AfterBytes))
			w.Expect(s.maxCatchupBytes(c.oldest-1, throttles)).To(BeNumerically("<=", 0))
		}
		maxBytes, freeBytes := s.walLimits()
		w.Expect(maxBytes).To(Equal(c.maxBytes))
		w.Expect(freeBytes).To(Equal(reserveBytes + c.copies*s.Store.SizeAhead()))
	}
}

// Raft sends whatever is in memory, even if the database is far smaller. So old entries must not wait for the next snapshot.
func TestLogIsShortenedBetweenSnapshots(t *testing.T) {
	const entries, catchup = 9000, 5000
	for name, c := range map[string]struct {
		flushed, applied, first uint64
		sending, lacked         bool
		resumePoints            []uint64
	}{
		"short log":         {flushed: catchup + dropStep - 1, applied: entries, first: 1},
		"one step":          {flushed: catchup + dropStep, applied: entries, first: dropStep + 1},
		"long log":          {flushed: entries, applied: entries, first: entries - catchup + 1},
		"raft lags":         {flushed: entries, applied: 6000, first: 6000 - catchup + 1},
		"during a transfer": {flushed: entries, applied: entries, first: 1, sending: true},
		"a follower lags":   {flushed: entries, applied: entries, first: 1, lacked: true},
		"a follower is fed": {flushed: entries, applied: entries, first: 1, resumePoints: []uint64{10}},
	} {
		t.Run(name, func(t *testing.T) {
			w, s := NewWithT(t), withLog(t)
			s.Node, s.SegmentBytes = laggingRaft{applied: c.applied}, 64e6
			s.Lacks = func(uint64) bool { return c.lacked }
			s.ResumePoints = func() []uint64 { return c.resumePoints }
			for i := range uint64(entries) {
				batch := []*raftpb.Entry{{Index: new(i + 1), Term: new(uint64(2))}}
				w.Expect(s.Log.Append(batch)).To(Succeed())
				s.Count(batch)
			}
			_, b := s.Store.Current()
			b.Commit(backend.Applied{Index: c.flushed, Term: 2})
			w.Expect(b.Flush()).To(Succeed())
			if c.sending {
				s.transfers.begin(0)
			}
			s.MaybeTake()
			w.Expect(s.Log.FirstIndex()).To(Equal(c.first))
			w.Expect(s.LogBytes()).To(BeEquivalentTo((entries - c.first + 1) * entryOverheadBytes))
			w.Expect(s.maxCatchupBytes(max(c.first, 2)-1, false)).To(BeNumerically(">", 0))
			if c.first > 1 {
				w.Expect(s.maxCatchupBytes(c.first-2, true)).To(BeNumerically("<=", 0), "the database is cheaper")
				w.Expect(s.Log.Snapshot()).To(HaveField("Metadata.GetIndex()", BeNumerically(">=", c.first)), "raft has a snapshot to ask for")
			}
		})
	}
}

func TestApplyWaitsForASlowSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewWithT(t)
		s, saved := &Snapshotter{Stopper: base.NewStopper(), AfterBytes: 2 * entryOverheadBytes}, make(chan struct{})
		s.saved.Store(&saved)
		go func() {
			for range 5 {
				s.Count([]*raftpb.Entry{{}})
			}
		}()
		synctest.Wait()
		w.Expect(s.LogBytes()).To(Equal(s.AfterBytes))
		close(saved)
		synctest.Wait()
		w.Expect(s.LogBytes()).To(BeEquivalentTo(5 * entryOverheadBytes))
	})
}
