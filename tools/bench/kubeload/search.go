package kubeload

import "math"

const (
	// resolution is the ratio between a failed number of nodes and a held one at which a search stops. Three bisections of a doubling
	// reach it.
	resolution = 1.1
	// MaxTrials bounds a search.
	MaxTrials = 14
)

// Search returns the largest number of nodes for which a trial holds, or 0 if none does.
//
// It doubles or halves start until the outcome changes, and then bisects. One stall of the machine can fail a trial, but nothing makes
// one hold by accident. So the failure that bounds the result is repeated, and the search continues above it if it then holds.
func Search(start int, holds func(nodes int) (bool, error)) (int, error) {
	held, failures := 0, map[int]int{}
	for trials, nodes := 0, start; nodes != 0 && trials < MaxTrials; trials, nodes = trials+1, nextNodes(held, failures) {
		ok, err := holds(nodes)
		if err != nil {
			return 0, err
		}
		if ok {
			held = nodes
		} else {
			failures[nodes]++
		}
	}
	return held, nil
}

// nextNodes returns the size of the next trial, or 0 if the search is complete.
func nextNodes(held int, failures map[int]int) int {
	failed := math.MaxInt
	for nodes := range failures {
		if nodes > held {
			failed = min(failed, nodes)
		}
	}
	switch {
	case held == MaxNodes:
		return 0
	case failed == math.MaxInt:
		return min(2*held, MaxNodes)
	case held == 0 && failed > MinNodes:
		return max(failed/2, MinNodes)
	case held > 0 && float64(failed) > resolution*float64(held):
		return int(math.Round(math.Sqrt(float64(held)*float64(failed))/10)) * 10
	case failures[failed] == 1:
		return failed
	}
	return 0
}
