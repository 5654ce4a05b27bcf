package leadership

import (
	"testing"
	"time"

	. "github.com/onsi/gomega"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

func TestTimeWithoutALeader(t *testing.T) {
	w := NewWithT(t)
	m, lost := &Tracker{electionTimeout: time.Minute}, time.Now()
	m.trackLeaderless(0, lost)
	since, ended := m.Leaderless()
	w.Expect(since).To(Equal(lost))
	w.Expect(m.HasLeader()).To(BeTrue(), "the next one may be elected in a moment")

	m.trackLeaderless(0, lost.Add(time.Second)) // a term in which nobody was elected
	since, _ = m.Leaderless()
	w.Expect(since).To(Equal(lost))
	w.Expect(ended).NotTo(BeClosed())

	m.trackLeaderless(7, lost.Add(time.Second))
	m.trackLeaderless(8, lost.Add(time.Second))
	w.Expect(ended).To(BeClosed())
	since, _ = m.Leaderless()
	w.Expect(since).To(BeZero())
	w.Expect(m.HasLeader()).To(BeTrue())

	m.trackLeaderless(0, lost.Add(-m.electionTimeout))
	w.Expect(m.HasLeader()).To(BeFalse())
}

func TestLossOfALeaderIsLoggedOnce(t *testing.T) {
	core, logs := observer.New(zap.InfoLevel)
	m := NewTracker(zap.New(core), time.Second)
	for term, leader := range []uint64{0, 7, 0, 0, 8, 8, 0, 8} {
		m.Update(leader, uint64(term))
	}
	message := func(text string) any { return HaveField("Message", text) }
	NewWithT(t).Expect(logs.All()).To(HaveExactElements(message("leader changed"), message("lost leader"), message("leader changed"),
		message("lost leader"), message("elected leader again")))
}
