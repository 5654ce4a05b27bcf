package standing

import (
	"errors"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"quoin.dev/server/errs"
	"quoin.dev/server/internal/base"
	"quoin.dev/server/internal/base/health"
	"quoin.dev/server/internal/data/lineage"
)

// fixture is a Keeper that records what it stores and logs.
type fixture struct {
	*Keeper
	stores []lineage.Standing
	logs   *observer.ObservedLogs
}

func newFixture(stored lineage.Standing) *fixture {
	core, logs := observer.New(zap.InfoLevel)
	f := &fixture{logs: logs}
	f.Keeper = New(Deps{
		Logger: zap.New(core), Stopper: base.NewStopper(), Health: health.New(zap.New(core)), Pause: time.Second, Advice: "Advice",
		Store:        func(s lineage.Standing) { f.stores = append(f.stores, s) },
		PeerContests: func() bool { return false },
	}, Repair, stored)
	return f
}

// logged returns the messages since the last call.
func (f *fixture) logged() (messages []string) {
	for _, entry := range f.logs.TakeAll() {
		messages = append(messages, entry.Message)
	}
	return messages
}

func TestDisputeOutlastsARestart(t *testing.T) {
	w, f := NewWithT(t), newFixture(lineage.Standing{InDoubt: true})
	f.Start(false)
	w.Expect(f.Health.Reason(health.Disputed)).To(And(MatchError(errs.ErrUnconfirmed), MatchError(HaveSuffix("down. Advice"))))
	reason := f.Health.Reason(health.Disputed)
	f.Send(begin)
	w.Expect(f.Health.Reason(health.Disputed)).To(Equal(reason), "an event without evidence keeps the reason")
	f.Send(confirm)
	w.Expect(f.Health.Check(health.ServeKeys)).To(Succeed())
}

func TestStandingIsStoredAtTheStartAndAfterEachChange(t *testing.T) {
	f := newFixture(lineage.Standing{Contested: true})
	f.Start(false)
	for _, e := range []Event{begin, Uncontest, Uncontest} {
		f.Send(e)
	}
	w := NewWithT(t)
	w.Expect(f.stores).To(Equal([]lineage.Standing{{Contested: true}, {}}))
	w.Expect(f.logged()).To(BeEmpty(), "the member was ready all the time")
	w.Expect(f.wake).To(BeEmpty(), "no comparison is due")
}

func TestEachEvidenceOfADisputeIsLoggedOnce(t *testing.T) {
	w, f := NewWithT(t), newFixture(lineage.Standing{})
	logs := func(evidence string) bool {
		f.Undecided(errors.New(evidence), true)
		return len(f.logged()) == 1
	}
	w.Expect([]bool{logs("first"), logs("first"), logs("second")}).To(Equal([]bool{true, false, true}))
	f.Send(confirm)
	w.Expect(logs("second")).To(BeTrue(), "this is a new dispute")
}

func TestSilenceOfThePeersIsLoggedOnce(t *testing.T) {
	w, f := NewWithT(t), newFixture(lineage.Standing{})
	for range 2 {
		f.Undecided(errs.ErrUnconfirmed, false)
	}
	w.Expect(f.logged()).To(HaveExactElements(HavePrefix("failed to compare this member's hash with a majority")))
	w.Expect(f.Health.Compared()).To(BeClosed())
	w.Expect(f.Health.Check(health.ServeKeys)).To(Succeed())
}
