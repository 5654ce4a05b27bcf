package applier

import (
	"context"
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
	"google.golang.org/protobuf/proto"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/membershippb"
	"quoin.dev/pkg/vfs"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/base"
	"quoin.dev/server/internal/base/health"
	"quoin.dev/server/internal/base/stats"
	"quoin.dev/server/internal/consensus/raftnode"
	"quoin.dev/server/internal/data/space"
	"quoin.dev/server/internal/data/store"
	"quoin.dev/server/internal/data/store/storetest"
	"quoin.dev/server/internal/request/proposal"
	"quoin.dev/storage/snap"
	"quoin.dev/storage/state/apply"
	"quoin.dev/storage/state/legacy"
	"quoin.dev/storage/state/membership"
)

// loop is an Applier on a real store, with a real proposer whose requests the test applies. It stands in for all other dependencies,
// and records what they are asked to do.
type loop struct {
	*Applier
	t        *testing.T
	logs     *observer.ObservedLogs
	proposer *proposal.Proposer
	proposed chan raftnode.Proposal

	index  uint64 // of the last entry
	calls  []string
	forced int // snapshots
	fatal  error

	synced      uint64
	syncedCalls int
	stopped     chan struct{}
	voters      []uint64
	delays      []time.Duration // of the next entries
	releaseErr  error
}

// pendingBytes is the size of a loop's write buffer. Half of it is the room for a batch.
const pendingBytes = 512 << 10

func newLoop(t *testing.T, options ...func(*store.Store)) *loop {
	core, logs := observer.New(zap.InfoLevel)
	w, logger, cfg := NewWithT(t), zap.New(core), config.Default()
	cfg.DataDir = t.TempDir()
	snaps, err := snap.Open(cfg.SnapDir(), snap.Options{})
	w.Expect(err).NotTo(HaveOccurred())
	s := storetest.New(t, vfs.OS(), cfg)
	s.PendingBytes = pendingBytes
	for _, option := range options {
		option(s)
	}
	t.Cleanup(s.Close)
	w.Expect(s.Open()).To(Succeed())

	l := &loop{t: t, logs: logs, proposed: make(chan raftnode.Proposal, 1), synced: math.MaxUint64, stopped: make(chan struct{})}
	d := stubs{l}
	l.Applier = New(Deps{
		ID: 1, Config: cfg, Logger: logger, Meter: stats.New(), Stopper: base.NewStopper(), Store: s, Snaps: snaps,
		Quota: space.NewQuota(space.QuotaOptions{}), Node: d, WAL: d, Proposer: d, Links: d, Snapshots: d, V2: legacy.V2Warner{Logger: logger},
		SampledLogger: logger, PeersAllow: func(*apply.State, *pb.InternalRaftRequest) bool { return true },
		Alarmed:   func(raised bool) { d.record("alarmed %t", raised) },
		Installed: func() { d.record("installed, installing %t", l.Installing()) },
		OnFatal:   func(err error) { l.fatal = err },
	}, nil)
	l.proposer = proposal.New(proposal.Deps{
		Config: cfg, Stopper: l.Stopper, Meter: l.Meter, Node: d, IDs: new(proposal.IDs), Applied: s.Applied, Health: health.New(logger),
		CheckQuota: func(*pb.InternalRaftRequest) error { return nil },
	})
	t.Cleanup(l.Stopper.Stop)
	return l
}

// add applies requests and membership changes as the next entries, in one call.
func (l *loop) add(messages ...proto.Message) {
	var entries []*raftpb.Entry
	for _, m := range messages {
		entries = append(entries, l.entryOf(m))
	}
	l.Apply(entries)
}

func (l *loop) addData(kind raftpb.EntryType, data []byte) {
	l.Apply([]*raftpb.Entry{l.next(kind, data)})
}

func (l *loop) entryOf(m proto.Message) *raftpb.Entry {
	data, err := proto.Marshal(m)
	if err != nil {
		l.t.Fatal(err)
	}
	if _, ok := m.(*raftpb.ConfChange); ok {
		return l.next(raftpb.EntryConfChange, data)
	}
	return l.next(raftpb.EntryNormal, data)
}

func (l *loop) next(kind raftpb.EntryType, data []byte) *raftpb.Entry {
	l.index++
	return &raftpb.Entry{Index: new(l.index), Term: new(uint64(1)), Type: &kind, Data: data}
}

// nextProposed waits for a proposal, and returns it as the next entry.
func (l *loop) nextProposed() *raftpb.Entry {
	p := <-l.proposed
	return l.next(p.Type, p.Data)
}

// takeCalls returns the calls since the last takeCalls.
func (l *loop) takeCalls() (calls []string) {
	calls, l.calls = l.calls, nil
	return calls
}

// takeLog returns the messages that were logged since the last takeLog.
func (l *loop) takeLog() (messages []string) {
	for _, e := range l.logs.TakeAll() {
		messages = append(messages, e.Message)
	}
	return messages
}

// stubs is the node, WAL, proposer, transport and snapshotter of a loop.
type stubs struct{ l *loop }

func (s stubs) record(format string, a ...any) {
	s.l.calls = append(s.l.calls, fmt.Sprintf(format, a...))
}

func (s stubs) Stopped() <-chan struct{}                  { return s.l.stopped }
func (s stubs) Synced() uint64                            { s.l.syncedCalls++; return s.l.synced }
func (s stubs) Propose(p raftnode.Proposal) error         { s.l.proposed <- p; return nil }
func (stubs) TakeBack([]raftnode.Proposal)                {}
func (stubs) Commit() uint64                              { return 0 }
func (stubs) AwaitPace(context.Context)                   {}
func (s stubs) Release(index uint64) error                { s.record("release %d", index); return s.l.releaseErr }
func (s stubs) TermApplied(term uint64)                   { s.record("term %d", term) }
func (s stubs) SnapshotInstalled(term uint64)             { s.record("skip to term %d", term) }
func (s stubs) Apply(membership.Effect)                   { s.record("link") }
func (s stubs) Sync(members []membership.Member)          { s.record("link %d members", len(members)) }
func (s stubs) Force()                                    { s.l.forced++ }
func (s stubs) Count(entries []*raftpb.Entry)             { s.record("count %d", len(entries)) }
func (s stubs) MaybeTake()                                { s.record("maybe snapshot") }
func (s stubs) Reset(index uint64, _ *membership.Cluster) { s.record("count from %d", index) }

func (s stubs) ApplyConfChange(c raftpb.ConfChangeI) *raftpb.ConfState {
	select {
	case <-s.l.stopped:
		return nil
	default:
	}
	change, _ := c.AsV1()
	s.record("configure %d", change.GetNodeId())
	if change.GetType() == raftpb.ConfChangeAddNode && change.GetNodeId() != 0 {
		s.l.voters = append(s.l.voters, change.GetNodeId())
	}
	return &raftpb.ConfState{Voters: slices.Clone(s.l.voters)}
}

func (s stubs) Take(id uint64) *proposal.Waiter {
	if len(s.l.delays) > 0 {
		time.Sleep(s.l.delays[0])
		s.l.delays = s.l.delays[1:]
	}
	return s.l.proposer.Take(id)
}

func put(value []byte) *pb.InternalRaftRequest {
	return &pb.InternalRaftRequest{Put: &pb.PutRequest{Key: []byte("key"), Value: value}}
}

// failingPut refers to a lease that does not exist.
func failingPut() *pb.InternalRaftRequest {
	return &pb.InternalRaftRequest{Put: &pb.PutRequest{Key: []byte("key"), Lease: 7}}
}

func addMember(id uint64) *raftpb.ConfChange {
	return membership.AddChange(membership.Member{ID: id, PeerURLs: []string{fmt.Sprint("http://127.0.0.1:", id)}})
}

func raise(alarm pb.AlarmType) *pb.InternalRaftRequest {
	return &pb.InternalRaftRequest{Alarm: &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, MemberID: 1, Alarm: alarm}}
}

func countsOf(l *stats.Labelled) map[string]uint64 {
	counts := map[string]uint64{}
	l.Each(func(label string, n uint64) { counts[label] = n })
	return counts
}

func setVersion(version string) *pb.InternalRaftRequest {
	return &pb.InternalRaftRequest{
		Header: &pb.RequestHeader{ID: 1}, ClusterVersionSet: &membershippb.ClusterVersionSetRequest{Ver: version},
	}
}

// A member that would replay the log under other rules than those of its writers must get a snapshot instead.
func TestSnapshotHidesEntriesOfAnotherVersion(t *testing.T) {
	joins := addMember(2)
	for _, c := range []struct {
		name, version string
		next          proto.Message
		forced        int
	}{
		{"a member joins 3.5", "3.5.0", joins, 1},
		{"a member joins 3.6", "3.6.0", joins, 1},
		{"a member joins 3.7", "3.7.0", joins, 0},
		{"a member of 3.5 gets a new URL", "3.5.0", membership.UpdateChange(1, []string{"http://127.0.0.1:3"}), 0},
		{"an upgrade", "3.6.0", setVersion("3.7.0"), 1},
		{"a downgrade", "3.7.0", setVersion("3.6.0"), 1},
		{"the same version again", "3.6.0", setVersion("3.6.0"), 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			l := newLoop(t)
			l.add(addMember(1))
			l.add(setVersion(c.version))
			l.forced = 0
			l.add(c.next)
			w := NewWithT(t)
			w.Expect(l.forced).To(Equal(c.forced))
			w.Expect(l.logs.FilterMessageSnippet("downgrade detected").Len() == 1).To(Equal(c.name == "a downgrade"))
		})
	}
}

// The data must stay as it was, so that a newer release can continue from it.
func TestNothingIsAppliedFromAnUnsupportedVersionOn(t *testing.T) {
	w, l := NewWithT(t), newLoop(t)
	l.add(setVersion("3.7.0"))
	l.add(setVersion("3.9.0"))
	l.add(&pb.InternalRaftRequest{Header: &pb.RequestHeader{ID: 2}, Put: &pb.PutRequest{Key: []byte("key")}})
	w.Expect(l.fatal).To(MatchError(ContainSubstring("the cluster version is not supported")))
	w.Expect(l.Store.Applied.Load()).To(BeEquivalentTo(1))
	w.Expect(l.state.Members.Version()).To(Equal("3.7.0"))
}

// Skipping such an entry would let this member diverge from those that apply it.
func TestUnreadableEntryStopsTheMember(t *testing.T) {
	for kind, message := range map[raftpb.EntryType]string{
		raftpb.EntryNormal:       "cannot decode raft log entry 1",
		raftpb.EntryConfChange:   "cannot decode the configuration change in raft log entry 1",
		raftpb.EntryConfChangeV2: "raft log entry 1 is a joint configuration change",
	} {
		l := newLoop(t)
		NewWithT(t).Expect(func() { l.addData(kind, []byte{0xff}) }).To(PanicWith(ContainSubstring(message)))
		l.Store.UnlockApply()
	}
}
