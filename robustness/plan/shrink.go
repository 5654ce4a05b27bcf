package plan

import (
	"fmt"
	"slices"
	"time"
)

// settleTime is how long the workload of a shrunk plan continues after the last fault is healed, because a fault's effect may appear late.
const settleTime = 3 * time.Second

// Shrink searches for a smaller plan that still fails. It tries to remove all steps, then halves, then quarters, down to single steps, and
// keeps each removal after which the plan still fails. Finally it tries to stop the workload soon after the last fault. It calls fails at
// most tries times, never twice for the same plan, and returns the smallest plan that failed.
func Shrink(p *Plan, tries int, fails func(*Plan) bool) *Plan {
	s := shrinker{plan: p, tries: tries, fails: fails, passed: map[string]bool{}}
	for i := range p.Steps {
		s.kept = append(s.kept, i)
	}
	for size := len(s.kept); s.tries > 0 && len(s.kept) > 0; {
		smaller := s.pass(size)
		if !smaller && size == 1 {
			break
		}
		if !smaller {
			size = (size + 1) / 2
		}
		size = max(1, min(size, len(s.kept)/2))
	}
	return s.shorten()
}

type shrinker struct {
	plan   *Plan
	kept   []int // the indexes of the remaining steps
	tries  int
	fails  func(*Plan) bool
	passed map[string]bool // the sets of steps with which the plan did not fail
}

// pass tries to remove each chunk of size consecutive steps, and reports whether it removed any.
func (s *shrinker) pass(size int) (smaller bool) {
	for at := 0; at < len(s.kept) && s.tries > 0; {
		rest := slices.Delete(slices.Clone(s.kept), at, min(at+size, len(s.kept)))
		if s.failsWith(rest) {
			s.kept, smaller = rest, true
		} else {
			at += size
		}
	}
	return smaller
}

func (s *shrinker) failsWith(steps []int) bool {
	key := fmt.Sprint(steps)
	if s.passed[key] {
		return false
	}
	s.tries--
	failed := s.fails(s.plan.Only(steps))
	s.passed[key] = !failed
	return failed
}

// shorten returns the plan with the remaining steps, and with a shorter workload if that still fails.
func (s *shrinker) shorten() *Plan {
	small := s.plan.Only(s.kept)
	short := *small
	short.Duration = Duration(small.End() + settleTime)
	if short.Duration < small.Duration && s.tries > 0 && s.fails(&short) {
		return &short
	}
	return small
}
