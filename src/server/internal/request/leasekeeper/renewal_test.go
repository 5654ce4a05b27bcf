package leasekeeper

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/pkg/rare"
	"quoin.dev/server/config"
	"quoin.dev/server/errs"
	"quoin.dev/server/internal/base"
	"quoin.dev/server/internal/base/health"
	"quoin.dev/server/internal/base/stats"
	"quoin.dev/server/internal/consensus/leadership"
	"quoin.dev/server/internal/consensus/raftnode"
	"quoin.dev/server/internal/data/store"
	"quoin.dev/server/internal/request/proposal"
	"quoin.dev/storage/mvcc"
	"quoin.dev/storage/state/apply"
	"quoin.dev/storage/state/auth"
	"quoin.dev/storage/state/lease"
)

const (
	testLease = lease.ID(7)
	testTTL   = 600 * time.Second
)

var errInjected = errors.New("injected failure")

// fakeLeader runs a Keeper with one lease on virtual time. Its proposals stay in flight until the test commits them.
type fakeLeader struct {
	proposal.Node
	*Keeper
	state         apply.State
	leader, term  atomic.Uint64
	leaderChanged chan struct{}
	lines         *observer.ObservedLogs
	reads         atomic.Int64 // counts the read indexes
	readErrors    chan error   // fail the next read indexes
	refusing      atomic.Bool  // raft takes no proposals
	pause         atomic.Int64 // how long the next call of Leader takes

	mu       sync.Mutex // guards inFlight
	inFlight []raftnode.Proposal
}

func (f *fakeLeader) Term() uint64                          { return f.term.Load() }
func (f *fakeLeader) Commit() uint64                        { return 0 }
func (f *fakeLeader) View(g func(*apply.State) error) error { return g(&f.state) }

func (f *fakeLeader) Leader() uint64 {
	time.Sleep(time.Duration(f.pause.Swap(0)))
	return f.leader.Load()
}

func (f *fakeLeader) Wait(context.Context) error {
	f.reads.Add(1)
	select {
	case err := <-f.readErrors:
		return err
	default:
		return nil
	}
}

func (f *fakeLeader) Propose(p raftnode.Proposal) error {
	if f.refusing.Load() {
		return errInjected
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.inFlight = append(f.inFlight, p)
	return nil
}

// startFakeLeader starts a leader that writes checkpoints. configure may change it before it runs.
func startFakeLeader(t *testing.T, configure ...func(*fakeLeader)) *fakeLeader {
	core, lines := observer.New(zap.InfoLevel)
	f := &fakeLeader{leaderChanged: make(chan struct{}, 1), lines: lines, readErrors: make(chan error, 1)}
	k := &Keeper{
		ID: 1, Config: config.Default(), Logger: zap.New(core), Stopper: base.NewStopper(), Node: f, Clock: lease.NewClock(), Store: f,
		Health: health.New(zap.NewNop()), Reads: f, LeaderChanged: f.leaderChanged, Root: func() auth.Identity { return auth.Identity{} },
		AtLeader: func(ctx context.Context, c leadership.Call) error { return c.Local(ctx) },
	}
	k.Config.Features = config.Features{config.FeatureLeaseCheckpoint: true}
	k.Proposer = proposal.New(proposal.Deps{
		Config: k.Config, Stopper: k.Stopper, Meter: stats.New(), Node: f, IDs: proposal.NewIDs(1, time.Now()), Applied: new(base.AppliedIndex),
		Health:     k.Health,
		CheckQuota: func(*pb.InternalRaftRequest) error { return nil }, TimeoutError: func(time.Time) error { return errs.ErrTimeout },
	})
	f.Keeper, f.state = k, apply.State{KV: new(mvcc.Store), Leases: lease.New(store.Discard{}, lease.Options{Clock: k.Clock})}
	for _, change := range configure {
		change(f)
	}
	k.Stopper.Go(k.Run)
	k.Stopper.Go(k.Proposer.Run)
	t.Cleanup(func() { k.Stopper.Stop(); k.Stopper.Wait() })
	f.elect(1)
	f.grant(t, testLease, testTTL)
	return f
}

func (f *fakeLeader) grant(t *testing.T, id lease.ID, ttl time.Duration) {
	t.Helper()
	if _, err := f.state.Leases.Grant(id, int64(ttl.Seconds())); err != nil {
		t.Fatal(err)
	}
}

// proposed describes the proposals in flight.
func (f *fakeLeader) proposed() (list []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, p := range f.inFlight {
		r := decode(p)
		text := "checkpoint"
		if r.LeaseRevoke != nil {
			text = fmt.Sprint("revoke ", r.LeaseRevoke.ID)
		}
		for _, c := range r.LeaseCheckpoint.GetCheckpoints() {
			text += fmt.Sprintf(" %d=%d", c.ID, c.Remaining_TTL)
		}
		list = append(list, text)
	}
	return list
}

func decode(p raftnode.Proposal) *pb.InternalRaftRequest {
	r := new(pb.InternalRaftRequest)
	if err := r.UnmarshalVT(p.Data); err != nil {
		panic(err)
	}
	return r
}

// logged returns the messages that were logged since the last call.
func (f *fakeLeader) logged() (messages []string) {
	for _, line := range f.lines.TakeAll() {
		messages = append(messages, line.Message)
	}
	return messages
}

// elect starts a new term. The Keeper then restarts its clock from the replicated state, as any new leader does.
func (f *fakeLeader) elect(leader uint64) {
	f.leader.Store(leader)
	f.term.Add(1)
	f.leaderChanged <- struct{}{}
	synctest.Wait()
}

// advance moves the virtual time.
func advance(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

// commit applies the oldest proposal in flight, unless it is bound to an earlier term. It reports whether there was one.
func (f *fakeLeader) commit() bool {
	defer synctest.Wait()
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.inFlight) == 0 {
		return false
	}
	p := f.inFlight[0]
	f.inFlight = f.inFlight[1:]
	if p.Term != proposal.AnyTerm && p.Term != f.Term() {
		return true
	}
	r := decode(p)
	var result apply.Result
	if r.LeaseRevoke != nil {
		_, result.Err = f.state.Leases.Revoke(lease.ID(r.LeaseRevoke.ID))
	}
	for _, c := range r.LeaseCheckpoint.GetCheckpoints() {
		_ = f.state.Leases.Checkpoint(lease.ID(c.ID), c.Remaining_TTL)
	}
	if w := f.Proposer.Take(proposal.RequestID(r)); w != nil {
		w.Complete(proposal.Outcome{Result: result})
	}
	return true
}

func (f *fakeLeader) commitAll() {
	for f.commit() {
	}
}

// renew starts a renewal. The channel receives its error.
func (f *fakeLeader) renew() <-chan error {
	done := make(chan error, 1)
	go func() { done <- f.RenewAll(context.Background(), []lease.ID{testLease})[0].Err }()
	synctest.Wait()
	return done
}

// The leader changes after each number of committed entries. Whenever the renewal was acknowledged, the full TTL must remain.
func TestCheckpointDoesNotShortenARenewal(t *testing.T) {
	for name, prepare := range map[string]func(*fakeLeader){
		"first checkpoint in flight": func(*fakeLeader) { advance(checkpointInterval) },
		"checkpoint applied":         func(f *fakeLeader) { advance(checkpointInterval); f.commitAll() },
		"second checkpoint in flight": func(f *fakeLeader) {
			advance(checkpointInterval)
			f.commitAll()
			advance(checkpointInterval)
		},
		"checkpoint timed out but is in the log": func(f *fakeLeader) { advance(checkpointInterval + 2*f.Config.RequestTimeout()) },
	} {
		t.Run(name, func(t *testing.T) {
			for commits := range 3 {
				synctest.Test(t, func(t *testing.T) {
					w := NewWithT(t)
					f := startFakeLeader(t)
					prepare(f)
					w.Expect(f.inFlight != nil).To(BeTrue(), "a checkpoint was proposed")
					done := f.renew()
					for range commits {
						f.commit()
					}
					f.elect(1)
					f.commitAll()
					err := <-done
					if commits == 2 {
						w.Expect(err).NotTo(HaveOccurred())
					}
					if err == nil {
						w.Expect(f.Clock.Remaining(testLease, time.Now())).To(BeNumerically(">=", testTTL), "after %d entries", commits)
					} else {
						w.Expect(err).To(MatchError(lease.ErrStands), "the caller retries at the new leader")
					}
				})
			}
		})
	}
}

// A read index also succeeds on a deposed leader, as a follower. Its clock may not have been stopped yet.
func TestDeposedLeaderDoesNotRenew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startFakeLeader(t)
		f.leader.Store(2)
		f.term.Add(1)
		NewWithT(t).Expect(f.renew()).To(Receive(MatchError(lease.ErrStands)))
	})
}

// The new leader may have renewed the lease, so the deposed leader's clock must not declare it expired, or report its remaining time.
func TestDeposedLeaderDoesNotReportTheTTL(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, f := NewWithT(t), startFakeLeader(t)
		request := &pb.LeaseTimeToLiveRequest{ID: int64(testLease)}
		w.Expect(f.TimeToLive(t.Context(), request)).To(HaveField("GrantedTTL", BeEquivalentTo(testTTL.Seconds())))
		f.leader.Store(2)
		f.term.Add(1)
		w.Expect(f.TimeToLive(t.Context(), request)).Error().To(MatchError(lease.ErrStands))
	})
}

// Renewals need no log entry, except after a checkpoint. That also holds again after a checkpoint that was lost.
func TestRenewalsStayOutOfTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewWithT(t)
		f := startFakeLeader(t)
		w.Expect(f.renew()).To(Receive(Succeed()))
		advance(checkpointInterval + 2*f.Config.RequestTimeout())
		f.inFlight = nil
		done := f.renew()
		f.commitAll()
		w.Expect(done).To(Receive(Succeed()))
		advance(checkpointInterval - 2*f.Config.RequestTimeout())
		f.commitAll()
		w.Expect(f.renew()).To(Receive(Succeed()))
		w.Expect(f.inFlight).To(BeEmpty())
	})
}

func TestRenewalsShareOneReadIndex(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, f := NewWithT(t), startFakeLeader(t)
		f.grant(t, 8, time.Minute)
		advance(time.Second)
		ids := []lease.ID{testLease, 404, 8}
		f.reads.Store(0)
		f.readErrors <- errInjected
		w.Expect(f.RenewAll(t.Context(), ids)).To(Equal([]Renewal{{Err: errInjected}, {Err: errInjected}, {Err: errInjected}}))
		w.Expect(f.Clock.Remaining(8, time.Now())).To(Equal(59*time.Second), "a leader that is not confirmed renews nothing")
		w.Expect(f.RenewAll(t.Context(), ids)).To(Equal([]Renewal{{TTL: 600}, {Err: lease.ErrNotFound}, {TTL: 60}}))
		w.Expect(f.Clock.Remaining(8, time.Now())).To(Equal(time.Minute))
		w.Expect(f.reads.Load()).To(BeEquivalentTo(2))
	})
}

func TestForwardedRenewalNeedsAReadIndex(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, f := NewWithT(t), startFakeLeader(t)
		w.Expect(f.RenewLocal(t.Context(), testLease)).To(BeEquivalentTo(600))
		w.Expect(f.proposed()).To(BeEmpty())
		w.Expect(f.RenewLocal(t.Context(), 404)).Error().To(MatchError(lease.ErrNotFound))
		f.readErrors <- errInjected
		w.Expect(f.RenewLocal(t.Context(), testLease)).Error().To(MatchError(errInjected))
	})
}

// The revocation may still be lost in a leader change, so the client must not be told yet that its lease has expired.
func TestLateRenewalWaitsForTheRevocation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, f := NewWithT(t), startFakeLeader(t, withoutCheckpoints)
		advance(testTTL)
		late := func() uint64 { return rare.Counts()["leasekeeper: a renewal arrived between expiry and revocation"] }
		before := late()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		w.Expect(f.RenewLocal(ctx, testLease)).Error().To(MatchError(context.DeadlineExceeded))
		w.Expect(late()).To(Equal(before + 1))
		done := f.renew()
		w.Expect(done).NotTo(Receive())
		f.commitAll()
		w.Expect(done).To(Receive(MatchError(lease.ErrStands)))
		w.Expect(f.renew()).To(Receive(MatchError(lease.ErrNotFound)))
	})
}

func TestRenewalFailsIfItCannotClearTheCheckpoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, f := NewWithT(t), startFakeLeader(t)
		advance(checkpointInterval)
		f.commitAll()
		done := f.renew()
		w.Expect(f.proposed()).To(Equal([]string{"checkpoint 7=0"}))
		advance(f.Config.RequestTimeout() + time.Second)
		w.Expect(done).To(Receive(MatchError(errs.ErrTimeout)))

		done = f.renew()
		f.elect(2)
		w.Expect(done).To(Receive(MatchError(lease.ErrStands)), "it does not wait beyond the term")
	})
}
