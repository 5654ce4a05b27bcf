package rare

import (
	"maps"
	"testing"
)

func TestUnreachedStatesAreListed(t *testing.T) {
	states.Clear()
	New("never").ReachIf(false)
	twice := New("twice")
	twice.Reach()
	twice.ReachIf(true)
	if got := Counts(); !maps.Equal(got, map[string]uint64{"never": 0, "twice": 2}) {
		t.Errorf("counts are %v", got)
	}
}
