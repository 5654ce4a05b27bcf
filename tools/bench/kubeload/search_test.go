package kubeload

import "testing"

func TestSearch(t *testing.T) {
	for _, c := range []struct{ limit, stallAt, maxTrials int }{
		{limit: 7000, maxTrials: 6},
		{limit: 33_000, maxTrials: 8},
		{limit: 900, maxTrials: 8},
		{limit: 17_000, stallAt: 10_000, maxTrials: 11},
		{limit: 0, maxTrials: 7},
		{limit: MaxNodes, maxTrials: 9},
	} {
		trials := 0
		got, err := Search(5000, func(nodes int) (bool, error) {
			trials++
			if nodes == c.stallAt {
				c.stallAt = 0
				return false, nil
			}
			return nodes <= c.limit, nil
		})
		if err != nil || got > c.limit || float64(got)*resolution < float64(c.limit) || trials > c.maxTrials {
			t.Errorf("%+v: found %d in %d trials: %v", c, got, trials, err)
		}
	}
}
