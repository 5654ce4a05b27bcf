package compare

import (
	"maps"
	"slices"
)

// verdict is what a comparison shows about this member's data. README.md has a row for each.
type verdict int

const (
	undecided verdict = iota
	confirmed
	disputed
	outnumbered
	outvoted
)

// unknownMember is the member ID in the alarm when hashes differ and none has a majority.
const unknownMember = 0

// ballot is the result of one round.
type ballot struct {
	verdict   verdict
	voters    int
	agreeing  int      // voters with this member's value, including itself
	excused   int      // voters that cannot compare this kind of value
	opponents []uint64 // voters with another value than this member's
	// prevails means that more than half of the voters that are not excused have this member's value.
	prevails bool
	// minority lists the members that differ from such a majority, whoever it is, in ascending order. It includes learners.
	minority []uint64
	// tied means that voters differ, and no value has a majority.
	tied bool
}

// count groups the voters by their values. values must include this member's, and excused may be nil.
func count[V comparable](self uint64, voters []uint64, values map[uint64]V, excused map[uint64]bool) ballot {
	b, groups := ballot{voters: len(voters)}, map[V]int{}
	opposing := 0 // the largest group that agrees on another value
	for _, id := range voters {
		switch value, responded := values[id]; {
		case excused[id]:
			b.excused++
		case !responded:
		case value == values[self]:
			groups[value]++
			b.agreeing++
		default:
			groups[value]++
			opposing, b.opponents = max(opposing, groups[value]), append(b.opponents, id)
		}
	}
	majority := false
	for value, n := range groups {
		if n > (b.voters-b.excused)/2 {
			majority = true
			b.minority = slices.DeleteFunc(slices.Sorted(maps.Keys(values)), func(id uint64) bool { return values[id] == value })
		}
	}
	b.prevails, b.tied = majority && b.agreeing > opposing, !majority && len(groups) > 1
	// Without this, a cluster with etcd members would tolerate fewer failures.
	unopposed := opposing == 0 && b.agreeing+b.excused > b.voters/2
	switch {
	case b.prevails, unopposed:
		b.verdict = confirmed
	case opposing > b.voters/2:
		b.verdict = outvoted
	case majority:
		b.verdict = outnumbered
	case opposing > 0:
		b.verdict = disputed
	}
	return b
}

// complete reports whether every voter has been counted.
func (b ballot) complete() bool { return b.agreeing+len(b.opponents) == b.voters }

// diverged returns the members that differ from the majority, or unknownMember for a tie.
func (b ballot) diverged() []uint64 {
	if b.tied {
		return []uint64{unknownMember}
	}
	return b.minority
}
