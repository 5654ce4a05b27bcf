package lineage

import (
	"testing"

	. "github.com/onsi/gomega"
)

func TestFullListKeepsWhatFollowsAPinAndItsEnd(t *testing.T) {
	for name, c := range map[string]struct {
		pins          pins
		spared, limit int
		want          []uint64
	}{
		"it fits":           {limit: 9, want: []uint64{1, 2, 3, 4, 5, 6, 7, 8, 9}},
		"no pins":           {limit: 3, want: []uint64{7, 8, 9}},
		"the first stay":    {spared: 2, limit: 4, want: []uint64{1, 2, 8, 9}},
		"a pin":             {pins: pins{2: 3}, limit: 5, want: []uint64{3, 4, 5, 8, 9}},
		"a pin at the head": {pins: pins{2: 0}, limit: 4, want: []uint64{1, 2, 8, 9}},
	} {
		got := thin([]uint64{1, 2, 3, 4, 5, 6, 7, 8, 9}, func(n uint64) uint64 { return n }, c.pins, c.spared, c.limit)
		NewWithT(t).Expect(got).To(Equal(c.want), name)
	}
}

func TestPeerPinsTheLastTermInCommon(t *testing.T) {
	const before = 77
	for name, c := range map[string]struct {
		peer *State
		want uint64
	}{
		"it is behind":              {member(2, 3, logOf("", 1, 2, 2, 3)), 3},
		"it is ahead":               {member(2, 6, logOf("", 1, 2, 2, 3, 3, 4, 5)), 4},
		"it has forked":             {member(2, 5, logOf("", 1, 2, 2, 2, 5)), 3},
		"it differs from the start": {member(2, 2, logOf("", 2, 2)), 1},
		"it is blank":               {member(2, 1, logOf("", 1)), before},
		"it is unknown":             {member(4, 2, logOf("", 1, 2)), before},
	} {
		s := member(1, 6, logOf("", 1, 2, 2, 3, 3, 4))
		s.Peers[2], s.History.Pins = c.peer.Directory, pins{2: before, 3: before}
		s.Pin(c.peer)
		NewWithT(t).Expect(s.History.Pins).To(Equal(pins{2: c.want}), name)
	}
}
