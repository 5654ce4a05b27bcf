package proposal

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"quoin.dev/server/config"
	"quoin.dev/server/errs"
	"quoin.dev/server/internal/base"
	"quoin.dev/server/internal/base/stats"
	"quoin.dev/server/internal/consensus/raftnode"
)

func TestOutcomeAfterALeaderChange(t *testing.T) {
	const patience = time.Second
	for name, c := range map[string]struct {
		term     uint64 // 0: raft does not have it
		logged   bool
		snapshot bool // brought the new term
		lost     bool
		ended    bool
	}{
		"not taken": {},
		"in the log of this member, of the present":  {term: 5, logged: true},
		"in the log of this member, of a former":     {term: 4, logged: true, lost: true},
		"the same, and a snapshot may have it":       {term: 4, logged: true, snapshot: true, ended: true},
		"sent to the present leader":                 {term: 5},
		"sent to a former leader":                    {term: 4, ended: true},
		"sent to a former leader, before a snapshot": {term: 4, snapshot: true, ended: true},
	} {
		t.Run(name, func(t *testing.T) {
			w := NewWithT(t)
			l := newWaitlist(patience)
			l.reached(4)
			waiter := l.add(7, farAway(), 10, false)
			if c.term != 0 {
				waiter.Taken(c.term, c.logged)
			}
			w.Expect(l.sweep(time.Now().Add(time.Minute))).To(BeEmpty(), "there is no other leader yet")
			w.Expect(waiter.Gone()).To(BeFalse())
			if c.snapshot {
				l.skipped()
			}
			l.reached(5)
			l.reached(4) // has no effect: terms only grow
			lost := l.sweep(time.Now())
			w.Expect(waiter.Gone()).To(BeFalse(), "what was sent may still arrive")
			if c.lost {
				w.Expect(lost).To(ConsistOf(waiter))
			} else {
				w.Expect(lost).To(BeEmpty())
			}
			w.Expect(l.sweep(time.Now().Add(2*patience))).To(BeEmpty(), "it is proposed again once")
			if c.ended {
				w.Expect(waiter.done).To(Receive(Equal(Outcome{leaderChanged: true})))
				w.Expect(l.find(7)).To(BeNil())
				w.Expect(l.inFlight.requests.Load()).To(BeZero())
			} else {
				w.Expect(waiter.done).NotTo(Receive())
				w.Expect(l.find(7)).To(BeIdenticalTo(waiter))
			}
		})
	}
}

// silentRaft accepts every proposal and never commits one.
type silentRaft struct{}

func (silentRaft) AwaitPace(context.Context)       {}
func (silentRaft) Propose(raftnode.Proposal) error { return nil }
func (silentRaft) TakeBack([]raftnode.Proposal)    {}
func (silentRaft) Commit() uint64                  { return 0 }
func (silentRaft) Wait(context.Context) error      { return nil }

// A forwarded request fails soon after a leader change or a snapshot, long before its timeout. One that raft has not taken waits on.
func TestForwardedRequestsFailEarly(t *testing.T) {
	for want, event := range map[error]func(*Proposer){
		errs.ErrTimeoutLeaderFail: func(p *Proposer) { p.TermApplied(5) },
		errs.ErrTimeout:           func(p *Proposer) { p.SnapshotInstalled(4) },
	} {
		synctest.Test(t, func(t *testing.T) {
			w := NewWithT(t)
			p := New(Deps{
				Config: config.Default(), Stopper: base.NewStopper(), Meter: stats.New(), Node: silentRaft{}, Reads: silentRaft{},
				TimeoutError: func(time.Time) error { return errs.ErrTimeout },
			})
			defer p.Stopper.Stop()
			go p.Run()
			forwarded, err := p.send(7, raftnode.Proposal{}, false)
			w.Expect(err).NotTo(HaveOccurred())
			queued, err := p.send(8, raftnode.Proposal{}, false)
			w.Expect(err).NotTo(HaveOccurred())
			forwarded.w.Taken(4, false)

			event(p)
			_, err = p.Await(t.Context(), forwarded)
			w.Expect(err).To(MatchError(want))
			w.Expect(time.Since(forwarded.start)).To(BeNumerically("<", p.Config.Raft.ElectionTimeout))
			w.Expect(forwarded.w.Gone()).To(BeTrue())
			w.Expect(queued.w.Gone()).To(BeFalse())
		})
	}
}

func TestGracePeriodStartsWithTheFirstEntryOfATerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newWaitlist(time.Second)
		waiter := l.add(7, farAway(), 10, false)
		waiter.Taken(4, false)
		l.reached(5)
		time.Sleep(2 * time.Second)
		l.reached(5)
		l.sweep(time.Now())
		NewWithT(t).Expect(waiter.done).To(Receive(Equal(Outcome{leaderChanged: true})))
	})
}

func TestLostProposalIsNotRetriedAfterItsDeadline(t *testing.T) {
	w, l := NewWithT(t), newWaitlist(time.Second)
	waiter := l.add(7, time.Now(), 10, false)
	waiter.Taken(4, true)
	l.reached(5)
	w.Expect(l.sweep(farAway())).To(BeEmpty())
	w.Expect(waiter.done).To(Receive(Equal(Outcome{timedOut: true})))
}

func TestLostProposalIsProposedAgain(t *testing.T) {
	for _, refusal := range []error{nil, errors.New("queue is full")} {
		synctest.Test(t, func(t *testing.T) {
			w := NewWithT(t)
			p, node := newProposer()
			core, lines := observer.New(zap.DebugLevel)
			p.Logger = zap.New(core)
			defer p.Stopper.Stop()
			done := start(t.Context(), p, largePut())
			first := <-node.proposed
			first.Owner.Taken(4, true)
			node.refusal = refusal
			p.TermApplied(5)
			go p.Run()

			if refusal != nil {
				w.Expect(<-done).To(MatchError(errs.ErrTimeout))
				w.Expect(lines.All()).To(ConsistOf(HaveField("Message", "failed to retry a dropped proposal")))
				return
			}
			w.Expect(applyNext(p, node, Outcome{}).Data).To(Equal(first.Data))
			w.Expect(<-done).To(Succeed())
			w.Expect(first.Owner.Gone()).To(BeTrue())
			w.Expect(lines.All()).To(BeEmpty())
		})
	}
}

// readIndex is a readindex.Waiter.
type readIndex func() error

func (f readIndex) Wait(context.Context) error { return f() }

func TestSnapshotFailsOnlyRequestsThatItMayContain(t *testing.T) {
	for _, readErr := range []error{nil, errors.New("no leader")} {
		synctest.Test(t, func(t *testing.T) {
			w := NewWithT(t)
			p, _ := newProposer()
			p.Reads = readIndex(func() error { return readErr })
			add := func(id uint64) *Waiter { return p.waits.add(id, farAway(), 1, false) }
			skipped, applied, takenBack, later := add(1), add(2), add(3), add(4)
			for _, waiter := range []*Waiter{skipped, applied, takenBack} {
				waiter.Taken(4, false)
			}
			p.SnapshotInstalled(4)
			time.Sleep(p.waits.grace - 1)
			w.Expect(skipped.done).To(BeEmpty(), "it may still follow the snapshot")
			p.Take(2)
			takenBack.taken.Store(0)
			later.Taken(4, false)

			p.Stopper.Wait()
			w.Expect(skipped.Gone()).To(Equal(readErr == nil), "only a read index shows that it does not follow")
			w.Expect([]chan Outcome{applied.done, takenBack.done, later.done}).To(HaveEach(BeEmpty()))
		})
	}
}

func TestSnapshotOfALaterTermIsALeaderChange(t *testing.T) {
	p, _ := newProposer()
	p.SnapshotInstalled(5)
	waiter := p.waits.add(7, farAway(), 1, false)
	waiter.Taken(4, false)
	p.waits.sweep(time.Now().Add(time.Minute))
	NewWithT(t).Expect(waiter.done).To(Receive(Equal(Outcome{leaderChanged: true})))
}
