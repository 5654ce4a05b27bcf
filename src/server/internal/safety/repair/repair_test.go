package repair

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"quoin.dev/pkg/damage"
	"quoin.dev/pkg/vfs"

	"quoin.dev/pkg/vfs/vfstest"
	"quoin.dev/server/config"
	"quoin.dev/server/internal/data/aside"
	"quoin.dev/server/internal/data/datadir"
	"quoin.dev/server/internal/data/lineage"
	"quoin.dev/server/internal/data/store/storetest"
	"quoin.dev/storage/layout"
	"quoin.dev/storage/state/membership"
	"quoin.dev/storage/wal"
)

const thirdURL = "http://third"

var founders = []membership.Member{
	{ID: helperID, PeerURLs: []string{helperURL}},
	{ID: damagedID, PeerURLs: []string{"http://damaged"}},
	{ID: 3, PeerURLs: []string{thirdURL}},
}

// member is one of three, with a damaged data directory. Its helper is up, and the third member is down.
type member struct {
	*WithT
	*download
	t           *testing.T
	cfg         *config.Config
	db, segment string
}

// withDamage runs test in a bubble. The WAL goes back to the bootstrap. It either lacks its end, or has a snapshot at walStart.
func withDamage(t *testing.T, kind damage.Kind, test func(*member)) {
	synctest.Test(t, func(t *testing.T) {
		m := &member{WithT: NewWithT(t), download: newDownload(t), t: t, cfg: config.Default()}
		m.cfg.DataDir, m.cfg.Storage.UnsafeNoFsync = t.TempDir(), true
		m.cfg.Name, m.cfg.Cluster.InitialCluster = "damaged", "helper="+helperURL+",damaged=http://damaged,third="+thirdURL
		m.Timeout, m.WALOptions = time.Second, wal.Options{FS: vfs.OS(), SegmentBytes: 4096}
		m.Aside = aside.New(m.disk, m.cfg.MemberDir(), 1, zap.NewNop())
		m.db = filepath.Join(m.cfg.SnapDir(), layout.DB)
		m.segment = filepath.Join(m.cfg.WALPath(), "0000000000000000-0000000000000000.wal")
		m.Expect(m.open(func(d *datadir.Dir) { m.fill(d, kind == damage.Database) })).To(Succeed())
		if kind == damage.Database {
			m.Expect(os.WriteFile(m.db, bytes.Repeat([]byte{0xff}, 4*os.Getpagesize()), 0o600)).To(Succeed())
		} else {
			data, err := os.ReadFile(m.segment)
			m.Expect(err).NotTo(HaveOccurred())
			m.Expect(os.Truncate(m.segment, int64(bytes.Index(data, []byte("uncommitted"))))).To(Succeed())
		}
		m.Expect(errors.As(m.open(func(*datadir.Dir) {}), &m.damage)).To(BeTrue())
		test(m)
	})
}

func (m *member) open(use func(*datadir.Dir)) error {
	s := storetest.New(m.t, m.disk, m.cfg)
	defer s.Close()
	lock := &datadir.Lock{Config: m.cfg, FS: vfs.OS()}
	defer lock.Release()
	d, err := datadir.Open(datadir.Deps{
		Lock: lock, ReleaseFiles: func() {},
		Config: m.cfg, Logger: zap.NewNop(), FS: m.disk, WALOptions: m.WALOptions, Store: s, Aside: m.Aside,
		FindIdentity: func(uint64) (membership.Identity, []raft.Peer, error) {
			return membership.Identity{MemberID: damagedID, ClusterID: clusterID, Members: founders}, nil, nil
		},
		CheckCluster: func(_, _ uint64) error { return nil },
	})
	if err == nil {
		defer d.Close()
		use(d)
	}
	return err
}

func (m *member) fill(d *datadir.Dir, withSnapshot bool) {
	var entries []*raftpb.Entry
	for index := uint64(1); index <= walStart; index++ {
		entries = append(entries, &raftpb.Entry{Index: new(index), Term: new(uint64(lastTerm))})
	}
	for i, added := range founders {
		data, err := proto.Marshal(membership.AddChange(added))
		m.Expect(err).NotTo(HaveOccurred())
		entries[i].Term, entries[i].Type, entries[i].Data = new(uint64(membership.BootstrapTerm)), raftpb.EntryConfChange.Enum(), data
	}
	m.Expect(d.WAL.Append(&raftpb.HardState{Term: new(uint64(lastTerm)), Commit: new(uint64(walStart))}, entries)).To(Succeed())
	if withSnapshot {
		voters := &raftpb.ConfState{Voters: membership.IDs(founders)}
		position := &raftpb.SnapshotMetadata{Index: new(uint64(walStart)), Term: new(uint64(lastTerm)), ConfState: voters}
		m.Expect(d.Snaps.Save(&raftpb.Snapshot{Metadata: position, Data: membership.EncodeImage(founders, nil, "")})).To(Succeed())
		m.Expect(d.WAL.AppendSnapshot(wal.Mark{Index: walStart, Term: lastTerm, ConfState: voters})).To(Succeed())
	}
	m.saveLineage(stateOf(damagedID, walStart))
	last := &raftpb.Entry{Index: new(uint64(walStart + 1)), Term: new(uint64(lastTerm)), Data: []byte("uncommitted")}
	m.Expect(d.WAL.Append(nil, []*raftpb.Entry{last})).To(Succeed())
}

func (m *member) saveLineage(state lineage.State) {
	file, _, err := lineage.OpenFile(vfs.OS(), m.cfg.WALPath())
	m.Expect(err).NotTo(HaveOccurred())
	m.Expect(errors.Join(file.Save(state), file.Close())).To(Succeed())
}

// repair tries for a time.
func (m *member) repair(limit time.Duration) (bool, error) {
	ctx, cancel := context.WithTimeout(m.t.Context(), limit)
	defer cancel()
	return m.Repair(ctx, m.damage)
}

// expectLog checks how each message since the last call begins.
func (m *member) expectLog(prefixes ...string) {
	m.t.Helper()
	var want []any
	for _, prefix := range prefixes {
		want = append(want, HavePrefix(prefix))
	}
	var got []string
	for _, line := range m.logs.TakeAll() {
		got = append(got, line.Message)
	}
	m.Expect(got).To(HaveExactElements(want...))
}

// expectWait checks that a repair waits for something, and changes nothing.
func (m *member) expectWait(limit time.Duration, waitingFor string) {
	m.t.Helper()
	before := m.damage.Stamp()
	m.Expect(m.repair(limit)).Error().To(MatchError(context.DeadlineExceeded))
	m.Expect(m.Tracker.Status().Current).To(And(HaveField("Phase", Waiting), HaveField("WaitingFor", waitingFor)))
	m.Expect(m.damage.Stamp().Equal(before)).To(BeTrue())
}

func (m *member) allPeersWait() {
	for _, url := range []string{helperURL, thirdURL} {
		m.network.peers[url] = rejecting(http.StatusServiceUnavailable)
	}
}

const (
	logFound    = "found damage on disk"
	logWaiting  = "the repair is waiting"
	logDownload = "downloading a database"
	logReplaced = "replaced the damaged database"
)

func TestDatabaseIsReplacedAfterAFailedDownload(t *testing.T) {
	withDamage(t, damage.Database, func(m *member) {
		intact := m.helper.database
		m.flipBits()
		m.expectWait(retryInterval/2, forSource)
		m.expectLog(logFound, logDownload, logWaiting)
		m.Expect(m.damage.DownloadPath()).NotTo(BeAnExistingFile())

		m.helper.database = intact
		m.Expect(m.repair(time.Minute)).To(BeTrue())
		m.expectLog(logFound, logDownload, logReplaced)
		m.Expect(os.ReadFile(m.db)).To(Equal(intact))
		m.Expect(m.Tracker.Status().Current).To(And(HaveField("Phase", Installing), HaveField("WaitingFor", "")))
		m.Expect(m.Aside.Admit(m.damage.Found)).NotTo(Succeed(), "the repair counts")
	})
}

func TestRepairLeavesFilesThatWereReplacedDuringTheDownload(t *testing.T) {
	withDamage(t, damage.Database, func(m *member) {
		restore := func() { m.Expect(os.WriteFile(m.db, []byte("restored"), 0o600)).To(Succeed()) }
		m.disk.Add(vfstest.Rule{Op: vfstest.OpSync, Name: layout.Download, Do: restore})
		m.Expect(m.repair(time.Minute)).To(BeFalse())
		m.Expect(os.ReadFile(m.db)).To(BeEquivalentTo("restored"))
	})
}

func TestFailureOfThisDiskEndsTheRepair(t *testing.T) {
	for step, rule := range map[string]vfstest.Rule{
		"create the data directory":            {Op: vfstest.OpStat, Name: layout.Snap},
		"create a directory for damaged files": {Op: vfstest.OpMkdir, Name: layout.Damaged},
		"rename":                               {Op: vfstest.OpRename, Name: layout.DB},
	} {
		withDamage(t, damage.Database, func(m *member) {
			rule.Err = syscall.EIO
			m.disk.Add(rule)
			m.Expect(m.repair(time.Minute)).Error().To(And(MatchError(syscall.EIO), MatchError(ContainSubstring(step))))
			m.Expect(m.Aside.Admit(m.damage.Found)).To(Succeed(), "the repair does not count")
		})
	}
}

func TestRepairWaitsForSpaceAndFreesAnOldDownload(t *testing.T) {
	withDamage(t, damage.Database, func(m *member) {
		m.helper.Size = func() int64 { return 1 << 62 }
		m.Expect(os.WriteFile(m.damage.DownloadPath(), []byte("left by a killed process"), 0o600)).To(Succeed())
		m.expectWait(time.Second, forSpace)
		m.Expect(m.damage.DownloadPath()).NotTo(BeAnExistingFile())
	})
}

func TestRepairAsksForLessOnlyIfAPeerIsBehind(t *testing.T) {
	withDamage(t, damage.Database, func(m *member) {
		var asked []uint64
		codes := []int{http.StatusServiceUnavailable, http.StatusTooEarly, http.StatusGone}
		m.network.peers[helperURL] = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			var got request
			m.Expect(json.NewDecoder(r.Body).Decode(&got)).To(Succeed())
			rejecting(codes[len(asked)])(w, r)
			asked = append(asked, got.Index)
		})
		m.Expect(m.repair(time.Minute)).Error().To(MatchError(ContainSubstring("quoinctl member add")))
		m.Expect(asked).To(Equal([]uint64{walStart, walStart, 0}))
	})
}

func TestDatabaseIsRebuiltOnlyIfAllPeersWaitAndTheWALIsComplete(t *testing.T) {
	withDamage(t, damage.Database, func(m *member) {
		m.helper.unfit = errors.New("it is outvoted")
		m.expectWait(3*m.Timeout, forSource) // the third member may come up
		m.allPeersWait()
		start := time.Now()
		m.logs.TakeAll()
		m.Expect(m.repair(time.Minute)).To(BeTrue())
		m.Expect(time.Since(start)).To(Equal(m.Timeout))
		m.expectLog(logFound, logWaiting, "rebuilding the database from the WAL", logReplaced)
		m.Expect(m.db).NotTo(BeAnExistingFile())
	})
	withDamage(t, damage.Database, func(m *member) {
		m.allPeersWait()
		m.Expect(os.Truncate(m.segment, 100)).To(Succeed())
		m.expectWait(3*m.Timeout, forSource)
	})
}

func TestRolledBackPeerSendsItsDatabaseAsTheLastResort(t *testing.T) {
	withDamage(t, damage.Database, func(m *member) {
		m.helper.state.Rejoining, m.network.peers[thirdURL] = true, rejecting(http.StatusServiceUnavailable)
		state := stateOf(damagedID, walStart)
		state.Witnessed = lastIndex // the WAL lacks these commits, so it cannot rebuild the database
		m.saveLineage(state)
		m.Expect(errors.As(m.open(func(*datadir.Dir) {}), &m.damage)).To(BeTrue())
		m.Expect(m.repair(time.Minute)).To(BeTrue())
		m.expectLog(logFound, logWaiting, logDownload, logReplaced)
		m.Expect(os.ReadFile(m.db)).To(Equal(m.helper.database))
	})
}

func TestWALIsGivenUpOnlyOnceThereIsAQuorum(t *testing.T) {
	for kind, announced := range map[damage.Kind]string{damage.WAL: logFound, damage.Outvoted: "replacing this member's outvoted data"} {
		withDamage(t, damage.WAL, func(m *member) {
			m.damage.Found.Kind, m.helper.noQuorum = kind, errors.New("no leader")
			m.expectWait(3*m.Timeout, forQuorum)
			m.expectLog(announced, logWaiting)
			m.Expect(layout.Forget.Exists(m.disk, m.cfg.MemberDir())).To(BeFalse())

			m.helper.noQuorum = nil
			m.Expect(m.repair(time.Minute)).To(BeTrue())
			m.Expect(layout.Forget.Exists(m.disk, m.cfg.MemberDir())).To(BeTrue())
			m.Expect(m.Tracker.Status().Current).To(HaveField("Phase", Installing))
		})
	}
}

func TestShortWALIsUsedIfAllPeersWaitOrItIsACopy(t *testing.T) {
	for copied, takes := range map[bool]time.Duration{false: time.Second, true: 0} {
		withDamage(t, damage.WAL, func(m *member) {
			m.allPeersWait()
			m.damage.Copied = copied
			start := time.Now()
			m.Expect(m.repair(time.Minute)).To(BeTrue())
			m.Expect(time.Since(start)).To(Equal(takes))
			m.Expect(m.logs.FilterMessageSnippet("starting as a rolled-back member").Len()).To(Equal(1))
			m.Expect(lineage.Read(vfs.OS(), m.cfg.WALPath())).To(HaveField("Directory.Lost", true))
		})
	}
}

func TestWaitIsLoggedWhenItChangesAndOnceAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, d := NewWithT(t), newDownload(t)
		for i, step := range []struct {
			after time.Duration
			delay
			logged bool
		}{
			{0, delay{waitingFor: forSource}, true},
			{0, delay{waitingFor: forSource}, false},
			{0, delay{waitingFor: forSource, pause: time.Second}, true}, // a download has failed
			{0, delay{waitingFor: forSpace}, true},
			{warningInterval - 2*retryInterval, delay{waitingFor: forSpace}, false},
			{0, delay{waitingFor: forSpace}, true},
		} {
			time.Sleep(step.after)
			g.Expect(d.wait(t.Context(), &step.delay)).To(Succeed())
			g.Expect(len(d.logs.TakeAll()) == 1).To(Equal(step.logged), "step %d", i)
		}
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		g.Expect(d.wait(ctx, &delay{waitingFor: forQuorum})).To(MatchError(context.Canceled))
		g.Expect(d.logs.All()).To(BeEmpty(), "a shutdown is not a wait")
	})
}
