package leadership

import (
	"maps"
	"slices"
	"time"
)

// A leader that could continue does not hand over if the cluster has had maxMoves handovers within movePeriod. A fault that follows the
// leader would otherwise drive it round the cluster. An unfit leader always hands over, and that counts too.
const (
	maxMoves   = 3
	movePeriod = 15 * time.Minute
)

// moves holds the time of the last maxMoves handovers, by the term that each has ended. Old ones stay, so that a peer whose copy expires
// a little later cannot bring them back.
type moves map[uint64]time.Time

func (m moves) add(term uint64, at time.Time) {
	if _, known := m[term]; known {
		return
	}
	m[term] = at
	if len(m) > maxMoves {
		delete(m, slices.Min(slices.Collect(maps.Keys(m))))
	}
}

// recent returns those within movePeriod, in the form of Report.Moves.
func (m moves) recent(now time.Time) map[uint64]int {
	ages := map[uint64]int{}
	for term, at := range m {
		if age := now.Sub(at); age < movePeriod {
			ages[term] = int(age / time.Minute)
		}
	}
	return ages
}
