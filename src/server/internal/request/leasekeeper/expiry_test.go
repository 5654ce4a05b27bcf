package leasekeeper

import (
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"go.uber.org/zap"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/config"
	"quoin.dev/server/errs"
	"quoin.dev/server/internal/base"
	"quoin.dev/server/internal/consensus/raftnode"
	"quoin.dev/server/internal/data/store"
	"quoin.dev/server/internal/request/proposal"
	"quoin.dev/storage/state/apply"
	"quoin.dev/storage/state/auth"
	"quoin.dev/storage/state/lease"
)

const revokeFailed = "failed to revoke an expired lease; retrying"

// recordingRaft keeps the proposals that it gets.
type recordingRaft struct {
	proposal.Node
	proposals []raftnode.Proposal
}

func (r *recordingRaft) Commit() uint64 { return 0 }

func (r *recordingRaft) Propose(p raftnode.Proposal) error {
	r.proposals = append(r.proposals, p)
	return nil
}

// etcd#15247: a leader that wakes from a pause expires leases before it learns of its successor. Raft must drop those proposals.
func TestRevocationsAreBoundToTheirTerm(t *testing.T) {
	node := new(recordingRaft)
	k := &Keeper{Logger: zap.NewNop(), Clock: lease.NewClock(), Root: func() auth.Identity { return auth.Identity{} }}
	k.Store = &fakeLeader{state: apply.State{Leases: lease.New(store.Discard{}, lease.Options{})}}
	k.Proposer = proposal.New(proposal.Deps{
		Config: config.Default(), Node: node, IDs: proposal.NewIDs(1, time.Now()), Applied: new(base.AppliedIndex),
		CheckQuota: func(*pb.InternalRaftRequest) error { return nil },
	})
	k.Clock.Start(func() []lease.Lease { return []lease.Lease{{ID: 1, TTL: 60}, {ID: 2, TTL: 7200}} }, time.Now().Add(-time.Hour), 0)
	(&revoker{k: k, term: 4, sent: make(chan revoke, 2)}).step(time.Now())
	NewWithT(t).Expect(node.proposals).To(HaveExactElements(HaveField("Term", uint64(4))))
}

func TestLeaseIsRevokedAtItsDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, f := NewWithT(t), startFakeLeader(t)
		f.grant(t, 8, 5*time.Second)
		f.state.Leases.Attach(8, []byte("key"))
		advance(lease.TickInterval / 3)
		w.Expect(f.RenewLocal(t.Context(), 8)).To(BeEquivalentTo(5)) // the deadline is now between two ticks
		advance(5*time.Second - 1)
		w.Expect(f.proposed()).To(BeEmpty())
		advance(1)
		w.Expect(f.proposed()).To(Equal([]string{"revoke 8"}))
		f.commitAll()
		w.Expect(f.Clock.Meter().Expired.Load()).To(BeEquivalentTo(1))
		w.Expect(f.lines.All()).To(HaveExactElements(HaveField("Message", "lease expired")))
		w.Expect(f.lines.All()[0].ContextMap()).To(And(HaveKeyWithValue("keys", int64(1)), HaveKeyWithValue("last-renewal", "5s ago")))
	})
}

func TestLeaseThatOnlyTheClockKnowsIsForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, f := NewWithT(t), startFakeLeader(t)
		w.Expect(f.state.Leases.Revoke(testLease)).To(BeEmpty())
		f.Clock.Granted(lease.Lease{ID: 8, TTL: 1})
		advance(time.Second)
		f.commitAll()
		advance(time.Minute)
		w.Expect(f.proposed()).To(BeEmpty())
		w.Expect(f.Clock.Remaining(8, time.Now())).Error().To(MatchError(lease.ErrNotFound))
		w.Expect(f.Clock.Meter().Expired.Load()).To(BeZero())
		w.Expect(f.logged()).To(BeEmpty())
	})
}

func TestFailedRevocationIsRetriedDuringTheTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, f := NewWithT(t), startFakeLeader(t)
		f.grant(t, 8, time.Second)
		f.grant(t, 9, time.Second)
		f.refusing.Store(true)
		advance(time.Second)
		w.Expect(f.logged()).To(Equal([]string{revokeFailed}), "one line for both leases")
		f.refusing.Store(false)
		advance(revokeRetryInterval - 1)
		w.Expect(f.proposed()).To(BeEmpty())
		advance(1)
		w.Expect(f.proposed()).To(ConsistOf("revoke 8", "revoke 9"))

		advance(f.Config.RequestTimeout() + 2*revokeRetryInterval)
		w.Expect(f.logged()).To(Equal([]string{revokeFailed}), "after a timeout")
		w.Expect(f.proposed()).To(HaveLen(4))
		f.elect(2)
		w.Expect(f.logged()).To(BeEmpty(), "the end of the term is no failure")
	})
}

func TestRevocationsArePacedAndBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const perStep = int(revokesPerSecond * revokeStep / time.Second)
		w, f := NewWithT(t), startFakeLeader(t)
		for id := range lease.ID(2 * revokesAtOnce) {
			f.grant(t, 100+id, time.Second)
		}
		inFlight := func() int { return len(f.proposed()) }
		advance(time.Second)
		w.Expect(inFlight()).To(Equal(revokeBurst))
		advance(revokeStep / 2)
		f.grant(t, 8, testTTL) // wakes the loop early
		advance(revokeStep/2 - 1)
		w.Expect(inFlight()).To(Equal(revokeBurst))
		advance(1)
		w.Expect(inFlight()).To(Equal(revokeBurst + perStep))

		advance(time.Second)
		w.Expect(inFlight()).To(Equal(revokesAtOnce+1), "the oldest one is awaited")
		f.commit()
		advance(revokeStep)
		w.Expect(inFlight()).To(Equal(revokesAtOnce+1), "a completed revocation makes way for the next")
	})
}

func TestClockRunsOnlyWhileThisMemberLeads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, f := NewWithT(t), startFakeLeader(t)
		remaining := func() (time.Duration, error) { return f.Clock.Remaining(testLease, time.Now()) }
		advance(time.Second)
		f.leaderChanged <- struct{}{}
		synctest.Wait()
		w.Expect(remaining()).To(Equal(testTTL-time.Second), "neither the leader nor the term has changed")
		f.elect(2)
		w.Expect(remaining()).Error().To(MatchError(lease.ErrStands))
		w.Expect(f.RenewLocal(t.Context(), testLease)).Error().To(MatchError(lease.ErrStands))
		w.Expect(f.TimeToLiveLocal(t.Context(), &pb.LeaseTimeToLiveRequest{ID: 7})).Error().To(MatchError(lease.ErrStands))
		f.elect(1)
		w.Expect(remaining()).To(Equal(testTTL + f.Config.Raft.ElectionTimeout))
	})
}

// The checkpoints of earlier terms must be applied first.
func TestClockStartsOnlyAfterAReadIndex(t *testing.T) {
	for failure, wantReads := range map[error]int64{errs.ErrTimeout: 2, errs.ErrStopped: 1} {
		synctest.Test(t, func(t *testing.T) {
			w, f := NewWithT(t), startFakeLeader(t, func(f *fakeLeader) { f.readErrors <- failure })
			w.Expect(f.reads.Load()).To(Equal(wantReads), "%v", failure)
			_, err := f.Clock.Remaining(testLease, time.Now())
			w.Expect(err == nil).To(Equal(wantReads == 2), "%v: the clock runs", failure)
		})
	}
}

func TestPauseOfAnElectionTimeoutIsLogged(t *testing.T) {
	timeout := config.Default().Raft.ElectionTimeout
	for pause, want := range map[time.Duration][]string{
		timeout - 1: nil,
		timeout:     {"this member was paused while it was the leader; its clients may lose their leases"},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := startFakeLeader(t)
			synctest.Wait()
			f.pause.Store(int64(pause))
			f.elect(2)
			advance(pause)
			NewWithT(t).Expect(f.logged()).To(Equal(want), "%v", pause)
		})
	}
}

// A sole member stays the leader through a pause, while renewals wait in its sockets.
func TestLeaseThatRunsOutInAPauseGetsAGrace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, f := NewWithT(t), startFakeLeader(t, withoutCheckpoints)
		synctest.Wait()
		f.pause.Store(int64(2 * testTTL))
		f.leaderChanged <- struct{}{}
		advance(2 * testTTL)
		w.Expect(f.proposed()).To(BeEmpty())
		advance(f.Config.Raft.ElectionTimeout)
		w.Expect(f.proposed()).To(Equal([]string{"revoke 7"}))
	})
}
