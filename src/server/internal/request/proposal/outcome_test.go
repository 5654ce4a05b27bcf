package proposal

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/base/errs"
	"quoin.dev/server/internal/base/stats"
	"quoin.dev/server/internal/base/stopper"
	"quoin.dev/server/raftnode"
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
				Config: config.Default(), Stopper: stopper.New(), Meter: stats.New(), Node: silentRaft{}, Reads: silentRaft{},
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
