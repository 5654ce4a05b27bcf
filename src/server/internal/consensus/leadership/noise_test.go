package leadership

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	. "github.com/onsi/gomega"
)

// lossModel probes all links of a cluster twenty times a second. Each member loses a share of its packets, which then take 200 ms.
type lossModel struct {
	random *rand.Rand
	view   view
	probes map[[2]uint64]*probes
}

func newLossModel(seed uint64, voters int) *lossModel {
	m := &lossModel{random: rand.New(rand.NewPCG(seed, 0)), view: healthyView(voters), probes: map[[2]uint64]*probes{}}
	for from, r := range m.view.reports {
		for to := range r.Links {
			m.probes[[2]uint64{from, to}] = new(probes)
		}
	}
	return m
}

// round runs one round, and reports whether member 1 would then hand over.
func (m *lossModel) round(loss func(id uint64) float64) bool {
	for _, from := range m.view.voters {
		for _, to := range m.view.voters {
			if p := m.probes[[2]uint64{from, to}]; p != nil {
				m.probe(p, loss(from)+loss(to))
				link := p.link()
				link.Connected = true
				m.view.reports[from].Links[to] = link
			}
		}
	}
	return m.view.judge(1, recentRounds).reason != 0
}

func (m *lossModel) probe(p *probes, loss float64) {
	p.add(time.Millisecond, time.Millisecond)
	for elapsed := time.Duration(0); elapsed < time.Second; elapsed += 50 * time.Millisecond {
		waited := time.Millisecond
		for range 2 { // the request and the response
			for timeout := 200 * time.Millisecond; m.random.Float64() < loss; timeout *= 2 {
				waited += timeout
			}
		}
		p.add(waited, waited)
		elapsed += waited
	}
	p.endRound()
}

func TestEqualLossMovesNothingInAnHour(t *testing.T) {
	for _, voters := range []int{3, 5} {
		for seed, loss := range []float64{0.0005, 0.001, 0.002, 0.005, 0.01, 0.05, 0.15} {
			t.Run(fmt.Sprintf("%d voters lose %v", voters, loss), func(t *testing.T) {
				m := newLossModel(uint64(seed), voters)
				for round := range 3600 {
					if m.round(func(uint64) float64 { return loss }) {
						t.Fatalf("a move in round %d: %+v", round, m.view.reports)
					}
				}
			})
		}
	}
}

func TestLossOfTheLeaderIsFoundInSeconds(t *testing.T) {
	tenPercent := func(id uint64) float64 {
		if id == 1 {
			return 0.1
		}
		return 0
	}
	const runs, soon = 200, 5
	slow := 0
	for seed := range uint64(runs) {
		m, rounds := newLossModel(seed, 3), 1
		for ; rounds < recentRounds && !m.round(tenPercent); rounds++ {
		}
		if rounds > soon {
			slow++
		}
	}
	NewWithT(t).Expect(slow).To(BeNumerically("<=", runs/20), "runs that took over %d rounds", soon)
}

func TestALongerRouteBecomesDistance(t *testing.T) {
	g := NewWithT(t)
	var p probes
	probeFor := func(rounds int, roundTrip time.Duration) Link {
		for range rounds {
			p.add(roundTrip, roundTrip)
			p.endRound()
		}
		return p.link()
	}
	g.Expect(probeFor(10, time.Millisecond)).To(Equal(Link{RoundTripMS: 1}))
	g.Expect(probeFor(2, 81*time.Millisecond)).To(Equal(Link{RoundTripMS: 1, LateMS: append([]int{0, 80, 80}, make([]int, recentRounds-3)...)}))
	g.Expect(probeFor(2*distanceRounds+rememberedRounds, 81*time.Millisecond)).To(Equal(Link{RoundTripMS: 81}))
}
