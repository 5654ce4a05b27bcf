// Package ballot collects what the members report about their data, and counts it. Every comparison between members uses it.
package ballot

import (
	"maps"
	"slices"
)

// Verdict is what a Ballot shows about this member's data. corrupt/README.md has a row for each.
type Verdict string

// The verdicts.
const (
	Confirmed   Verdict = "confirmed"
	Outvoted    Verdict = "outvoted"
	Outnumbered Verdict = "outnumbered"
	Disputed    Verdict = "disputed"
	Undecided   Verdict = "undecided"
)

// Ballot is the result of one round.
type Ballot struct {
	Voters   int
	Agreeing int // voters with this member's value, including itself
	Opposing int // the largest group of voters that agrees on another value
	Excused  int // voters that cannot compare this kind of value
	// Opponents are all voters with another value than this member's.
	Opponents []uint64
	// Majority means that more than half of the voters that are not excused agree on a value. Dissenters are then the members with
	// another value, in ascending order. They include learners.
	Majority   bool
	Dissenters []uint64
	// Tied means that voters differ, and no value has a majority.
	Tied bool
}

// Count groups the voters by their values. values must include this member's, and excused may be nil.
func Count[V comparable](self uint64, voters []uint64, values map[uint64]V, excused map[uint64]bool) Ballot {
	b, groups := Ballot{Voters: len(voters)}, map[V]int{}
	for _, id := range voters {
		switch value, responded := values[id]; {
		case excused[id]:
			b.Excused++
		case !responded:
		case value == values[self]:
			groups[value]++
			b.Agreeing++
		default:
			groups[value]++
			b.Opposing, b.Opponents = max(b.Opposing, groups[value]), append(b.Opponents, id)
		}
	}
	for value, n := range groups {
		if n > (b.Voters-b.Excused)/2 {
			b.Majority = true
			b.Dissenters = slices.DeleteFunc(slices.Sorted(maps.Keys(values)), func(id uint64) bool { return values[id] == value })
		}
	}
	b.Tied = !b.Majority && len(groups) > 1
	return b
}

// Prevails reports whether this member is part of the majority.
func (b Ballot) Prevails() bool { return b.Majority && b.Agreeing > b.Opposing }

// Verdict returns what the ballot shows about this member's data.
func (b Ballot) Verdict() Verdict {
	// Without this, a cluster with etcd members would tolerate fewer failures.
	unopposed := b.Opposing == 0 && b.Agreeing+b.Excused > b.Voters/2
	switch {
	case b.Prevails(), unopposed:
		return Confirmed
	case b.Opposing > b.Voters/2:
		return Outvoted
	case b.Majority:
		return Outnumbered
	case b.Opposing > 0:
		return Disputed
	}
	return Undecided
}
