package applier

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/membershippb"
	"quoin.dev/pkg/damage"
	"quoin.dev/pkg/meter"

	"quoin.dev/server/internal/data/space"
	"quoin.dev/server/internal/data/store"
	"quoin.dev/server/internal/request/proposal"
	"quoin.dev/storage/backend"
	"quoin.dev/storage/state/apply"
)

// The state keeps these names. An alias would keep the whole buffer in which the entry arrived.
func TestNamesDoNotAliasTheEntry(t *testing.T) {
	for _, want := range []*pb.InternalRaftRequest{
		{Authenticate: &pb.InternalAuthenticateRequest{Name: "user"}},
		{AuthUserGrantRole: &pb.AuthUserGrantRoleRequest{User: "user", Role: "role"}},
		{ClusterMemberAttrSet: &membershippb.ClusterMemberAttrSetRequest{
			MemberAttributes: &membershippb.Attributes{ClientUrls: []string{"url"}},
		}},
	} {
		data, err := want.MarshalVT()
		if err != nil {
			t.Fatal(err)
		}
		got := new(Applier).requestOf(&raftpb.Entry{Data: data})
		clear(data)
		if !proto.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
}

func TestBatchPublishesItsPositionAndItsDigests(t *testing.T) {
	w, l := NewWithT(t), newLoop(t)
	l.add(put(nil))
	l.takeCalls()
	l.add(addMember(1), raise(pb.AlarmType_NOSPACE), setVersion("3.7.0"), put(nil))
	w.Expect(l.takeCalls()).To(HaveExactElements("count 4", "configure 1", "link", "term 1", "maybe snapshot"))
	position := l.Store.Position().GetMetadata()
	w.Expect(position.GetIndex()).To(BeEquivalentTo(5))
	w.Expect(position.GetConfState().GetVoters()).To(Equal([]uint64{1}))
	for index := range uint64(2) {
		before, err := l.Store.DigestAt(index + 1)
		w.Expect(err).NotTo(HaveOccurred())
		w.Expect(l.Store.DigestAt(index+2)).NotTo(Equal(before), "entry %d changes more than keys", index+2)
	}
	w.Expect(countsOf(&l.Meter.MemberWrites)).To(Equal(map[string]uint64{"create": 1, "set": 1}))
	later := time.Now().Add(time.Hour)
	w.Expect([]time.Duration{l.Applying.For(later), l.Committing.For(later)}).To(HaveEach(BeZero()), "an idle loop is not stalled")
}

func TestReplayOnlyRebuildsTheConfiguration(t *testing.T) {
	w, l := NewWithT(t), newLoop(t)
	l.add(addMember(1), addMember(1), put(nil))
	w.Expect(l.Store.Flush()).To(Succeed())
	l.takeCalls()

	l.Store.Applied.Advance(0)
	l.Applier, l.index = New(l.Deps, nil), 0
	l.add(addMember(1), addMember(1))
	w.Expect(l.takeCalls()).To(HaveExactElements("count 2", "configure 1", "configure 0", "term 1"))
	l.add(put(nil))
	w.Expect(l.takeCalls()).To(HaveExactElements("count 1", "term 1", "maybe snapshot"))
	w.Expect(l.Store.Revision()).To(BeEquivalentTo(2))
	w.Expect(l.backend.Pending()).To(BeZero())
}

func TestBatchEndsWithTheRoomUnlessTheWALIsAhead(t *testing.T) {
	const entryBytes = pendingBytes / 8 // four fill the room
	data := make([]byte, entryBytes-entryOverheadBytes)
	for name, c := range map[string]struct {
		entries            int
		synced, consistent uint64
		count              int
		roomLeft           int64 // in entries; the largest one is free
	}{
		"nothing is synced":         {entries: 8, count: 4, roomLeft: 1},
		"all fit":                   {entries: 2, count: 2, roomLeft: 3},
		"six are synced":            {entries: 8, synced: 6, count: 6},
		"two are in the database":   {entries: 8, consistent: 2, count: 6, roomLeft: 1},
		"eight are in the database": {entries: 8, consistent: 8, count: 8, roomLeft: 4},
	} {
		synctest.Test(t, func(t *testing.T) {
			w, l := NewWithT(t), newLoop(t)
			l.synced, l.consistent = c.synced, c.consistent
			var entries []*raftpb.Entry
			for range c.entries {
				entries = append(entries, l.next(raftpb.EntryNormal, data))
			}
			w.Expect(l.nextBatch(entries)).To(Equal(c.count), name)
			w.Expect(l.Committing.For(time.Now().Add(time.Hour))).To(BeZero(), name)
			if c.roomLeft > 0 {
				w.Expect(l.backend.AwaitRoom(t.Context())).To(Equal(c.roomLeft*entryBytes), name)
			}
		})
	}
}

func TestSyncedEntriesWaitForRoomOnlyIfTheBufferIsFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, l := NewWithT(t), newLoop(t)
		waits := func() bool {
			before := l.syncedCalls
			l.add(put(nil))
			return l.syncedCalls > before
		}
		l.synced = 2
		w.Expect([]bool{waits(), waits(), waits()}).To(Equal([]bool{true, false, true}))
		l.synced = 10
		w.Expect([]bool{waits(), waits()}).To(Equal([]bool{true, false}))
		synctest.Wait()
		l.Store.PendingBytes = l.backend.Pending().Bytes
		w.Expect(waits()).To(BeTrue())
	})
}

// Raft counts the entries as applied when Apply returns.
func TestStopDuringTheWaitForRoomOutlastsTheNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hung := make(chan struct{})
		defer close(hung)
		w, l := NewWithT(t), newLoop(t, func(s *store.Store) { s.AwaitLog = func(uint64) error { <-hung; return nil } })
		l.synced = 0
		l.add(put(nil))
		l.backend.Charge(2*pendingBytes, 0)
		l.takeCalls()
		time.AfterFunc(time.Second, l.Stopper.Stop)
		time.AfterFunc(2*time.Second, func() { close(l.stopped) })
		begun := time.Now()
		l.add(put(nil))
		w.Expect(time.Since(begun)).To(Equal(2 * time.Second))
		w.Expect(l.takeCalls()).To(HaveExactElements("count 1"))
		w.Expect(l.Store.Applied.Load()).To(BeEquivalentTo(1))
	})
}

func TestEachRequestIsTimedOnItsOwn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, l := NewWithT(t), newLoop(t)
		limit := l.Config.WarningApplyDuration
		l.delays = []time.Duration{limit, 2 * limit, time.Minute, limit / 2}
		l.add(put(nil), put(nil), addMember(1), failingPut())
		seconds := map[string]float64{}
		l.Meter.Applies.Each(func(kind string, ok bool, s meter.Snapshot) { seconds[fmt.Sprint(kind, " ", ok)] = s.Sum })
		w.Expect(seconds).To(HaveLen(2))
		w.Expect(seconds["Put true"]).To(BeNumerically("~", 3*limit.Seconds()))
		w.Expect(seconds["Put false"]).To(BeNumerically("~", limit.Seconds()/2))
		w.Expect(l.Meter.SlowApplies.Load()).To(BeEquivalentTo(1))
		w.Expect(l.takeLog()).To(HaveExactElements("apply request took too long", "applied a membership change"))
	})
}

// proposeLargeRead stores a value that is too large to read in the apply loop, and proposes a transaction that reads it.
func (l *loop) proposeLargeRead(ctx context.Context) <-chan apply.Result {
	l.add(put(make([]byte, 100<<10)))
	get := &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: []byte("key")}}}
	results := make(chan apply.Result, 1)
	go func() {
		result, _ := l.proposer.Propose(ctx, &pb.InternalRaftRequest{Txn: &pb.TxnRequest{Success: []*pb.RequestOp{get}}})
		results <- result
	}()
	return results
}

func TestLargeReadIsDeferredOnlyIfTheCallerAcceptsThat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, l := NewWithT(t), newLoop(t)
		for deferred, ctx := range map[bool]context.Context{false: t.Context(), true: proposal.DeferReads(t.Context())} {
			results := l.proposeLargeRead(ctx)
			l.Apply([]*raftpb.Entry{l.nextProposed()})
			result := <-results
			w.Expect(result.Response).NotTo(BeNil())
			w.Expect(result.Reads != nil).To(Equal(deferred))
			result.Reads.Release()
			w.Expect(l.completions[:1]).To(HaveEach(BeZero()), "the loop keeps no response alive")
		}
	})
}

// damagedRows is a database whose writes find damage.
type damagedRows struct{ store.Discard }

func (damagedRows) Put(backend.Bucket, []byte, []byte) {
	panic(&damage.Error{Err: errors.New("bad page")})
}

// v2Put encodes a request of the v2 API.
func v2Put(path, value string) (data []byte) {
	for i, text := range []string{"PUT", path, value} {
		data = protowire.AppendString(protowire.AppendTag(data, protowire.Number(i+2), protowire.BytesType), text)
	}
	return data
}

func TestHaltedBatchIsNeitherCommittedNorCompleted(t *testing.T) {
	for name, c := range map[string]struct {
		entry func(*loop) *raftpb.Entry
		fatal OmegaMatcher
	}{
		"the database is damaged": {func(l *loop) *raftpb.Entry {
			l.state.Rows = damagedRows{}
			return l.entryOf(setVersion("3.7.0"))
		}, WithTransform(damage.As, Not(BeNil()))},
		"a v2 request is invalid": {func(l *loop) *raftpb.Entry {
			return l.next(raftpb.EntryNormal, v2Put("/0/members/1/attributes", "not JSON"))
		}, MatchError(HavePrefix("member: raft log entry 3: "))},
		"the node has stopped": {func(l *loop) *raftpb.Entry {
			close(l.stopped)
			return l.entryOf(addMember(1))
		}, Succeed()},
	} {
		synctest.Test(t, func(t *testing.T) {
			w, l := NewWithT(t), newLoop(t)
			results := l.proposeLargeRead(proposal.DeferReads(t.Context()))
			l.takeCalls()
			l.Apply([]*raftpb.Entry{l.nextProposed(), c.entry(l), l.entryOf(put(nil))})
			synctest.Wait()
			w.Expect(l.fatal).To(c.fatal, name)
			w.Expect(results).To(BeEmpty(), name)
			w.Expect(l.takeCalls()).To(HaveExactElements("count 3"), name)
			w.Expect([]uint64{l.Store.Position().GetMetadata().GetIndex(), l.Store.ConsistentIndex()}).To(HaveEach(uint64(1)), name)
			reads := l.completions[0].outcome.Result.Reads
			w.Expect(func() { _, _ = reads.Measure(t.Context(), l.state, nil, 1) }).To(PanicWith(ContainSubstring("released pin")), name)
		})
	}
}

// The entry decodes, so the advice for a damaged log would be wrong.
func TestRequestOfANewerVersionIsReportedAsSuch(t *testing.T) {
	l := newLoop(t)
	NewWithT(t).Expect(func() { l.add(&pb.InternalRaftRequest{Header: &pb.RequestHeader{ID: 1}}) }).
		To(PanicWith(ContainSubstring("unknown request type")))
	l.Store.UnlockApply()
}

// A replay might not know the peers, and apply the entry. So the database must have it first.
func TestEntryThatThePeersRejectIsFlushedAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, l := NewWithT(t), newLoop(t)
		l.PeersAllow = func(*apply.State, *pb.InternalRaftRequest) bool { return false }
		l.state.Members.SetVersion("3.6.0")
		write := &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: put(nil).Put}}
		nested := &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: &pb.TxnRequest{Success: []*pb.RequestOp{write}}}}
		l.add(raise(pb.AlarmType_NOSPACE), &pb.InternalRaftRequest{Txn: &pb.TxnRequest{Success: []*pb.RequestOp{nested}}})
		l.add(put(nil))
		synctest.Wait()
		durable, _ := l.backend.Durable()
		w.Expect(durable).To(BeEquivalentTo(2))
		w.Expect(l.Store.Revision()).To(BeEquivalentTo(1))
	})
}

func TestOnlyASuccessfulWriteDemandsSpace(t *testing.T) {
	w, l := NewWithT(t), newLoop(t)
	l.Quota = space.NewQuota(space.QuotaOptions{LimitBytes: 1})
	l.add(failingPut())
	w.Expect(l.Quota.TakeDemand()).To(BeZero())
	l.add(put(nil))
	w.Expect(l.Quota.TakeDemand()).To(Equal(space.Demand{Bytes: 1}))
}

// A backend that has stopped grants no room. An empty batch would make the loop spin.
func TestBatchHasAnEntryEvenWithoutRoom(t *testing.T) {
	w, l := NewWithT(t), newLoop(t)
	l.synced = 0
	w.Expect(l.backend.Abandon()).To(Succeed())
	l.backend.Charge(pendingBytes, 0)
	w.Expect(l.nextBatch([]*raftpb.Entry{l.entryOf(put(nil)), l.entryOf(put(nil))})).To(Equal(1))
}
