package leadership

import (
	"testing"
	"time"

	. "github.com/onsi/gomega"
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
