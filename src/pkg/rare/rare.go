// Package rare marks states that are hard to reach, so that a simulation can report which of them it has never tested.
//
//	var tornTail = rare.New("wal: a torn record was cut off")
//	...
//	tornTail.Reach()
//
// A mark costs one atomic addition when it is reached, and never changes behaviour.
package rare

import (
	"sync"
	"sync/atomic"
)

// State counts how often the process has been in one state.
type State struct{ count atomic.Uint64 }

var states sync.Map // description to *State

// New registers a state. Call it from a package-level variable, so that the state is listed even if it is never reached.
func New(description string) *State {
	s, _ := states.LoadOrStore(description, new(State))
	return s.(*State)
}

// Reach counts one occurrence.
func (s *State) Reach() { s.count.Add(1) }

// ReachIf counts one occurrence if the condition holds.
func (s *State) ReachIf(condition bool) {
	if condition {
		s.Reach()
	}
}

// Counts returns the occurrences of all registered states, by description.
func Counts() map[string]uint64 {
	counts := map[string]uint64{}
	for description, s := range states.Range {
		counts[description.(string)] = s.(*State).count.Load()
	}
	return counts
}
