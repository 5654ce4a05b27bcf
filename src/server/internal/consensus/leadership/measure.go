package leadership

import (
	"slices"
	"time"
)

// distanceRounds is how long the shortest round trip is remembered at least. A route that stays longer then counts as distance.
const distanceRounds = 600

// probes holds the results of one peer's probes.
type probes struct {
	shortest [2]time.Duration // in the current and the previous distanceRounds; 0 if none has succeeded
	lateMS   []int            // like Link.LateMS, but for rememberedRounds and without trailing zeros
	rounds   int
}

func (p *probes) roundTrip() time.Duration {
	if p.shortest[0] == 0 || p.shortest[1] == 0 {
		return max(p.shortest[0], p.shortest[1])
	}
	return min(p.shortest[0], p.shortest[1])
}

// add records a probe, and reports whether it was late. It is if it has waited for margin, or for half a long round trip, beyond the
// shortest round trip. So distance is never lateness.
func (p *probes) add(roundTrip, waited time.Duration) bool {
	roundTrip = max(roundTrip, time.Microsecond)
	if p.shortest[0] == 0 || roundTrip < p.shortest[0] {
		p.shortest[0] = roundTrip
	}
	late := waited - p.roundTrip()
	if late < max(margin, p.roundTrip()/2) {
		return false
	}
	if len(p.lateMS) == 0 {
		p.lateMS = []int{0}
	}
	p.lateMS[0] += int(min(late, round/minLateProbes).Milliseconds())
	return true
}

func (p *probes) endRound() {
	p.lateMS = latest(slices.Insert(p.lateMS, 0, 0), rememberedRounds)
	if p.rounds++; p.rounds%distanceRounds == 0 {
		p.shortest = [2]time.Duration{0, p.shortest[0]}
	}
}

// link returns the part of a Link that probes measure.
func (p *probes) link() Link {
	l := Link{RoundTripMS: int((p.roundTrip() + time.Millisecond - 1) / time.Millisecond)}
	recent := latest(p.lateMS, recentRounds)
	if len(recent) > 0 {
		l.LateMS = make([]int, recentRounds)
		copy(l.LateMS, recent)
	}
	for _, ms := range p.lateMS[len(recent):] {
		l.EarlierMS += ms
	}
	return l
}

// latest returns the first rounds of lateMS, without trailing zeros.
func latest(lateMS []int, rounds int) []int {
	end := min(len(lateMS), rounds)
	for end > 0 && lateMS[end-1] == 0 {
		end--
	}
	if end == 0 {
		return nil
	}
	return lateMS[:end]
}
