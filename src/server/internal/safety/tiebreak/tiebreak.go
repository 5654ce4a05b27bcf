// Package tiebreak settles a disputed hash with the help of voters that are behind.
//
// Such a voter has no hash for the disputed revision, and after a snapshot it would only repeat the sender's. But the others can still
// hash its revision, unless they have compacted since. If they already differ there, it completes a majority.
package tiebreak

import (
	"cmp"
	"context"
	"slices"
	"time"

	"quoin.dev/server/internal/safety/ballot"
	"quoin.dev/storage/mvcc"
)

// Verdict is what the voters' hashes show about this member's keys.
type Verdict int

// The verdicts.
const (
	// Uncontested: no voter is known to differ.
	Uncontested Verdict = iota
	// Upheld: each voter that differs also differs from a majority that includes this member.
	Upheld
	// Tied: a voter differs, and no majority shows who is right.
	Tied
	// Outvoted: at some revision, a majority agrees on another hash.
	Outvoted
)

// latest requests the hash of a member's current revision.
const latest = 0

// Vote describes one comparison.
type Vote struct {
	Self   uint64
	Voters []uint64
	// Opponents are already known to differ.
	Opponents []uint64
	// Witness counts toward a majority, but is no opponent if it differs. It may be 0.
	Witness uint64
	// Own and Ask return the hash of this member and of a peer at a revision. After an error, that member abstains.
	Own func(revision int64) (mvcc.HashKV, error)
	Ask func(ctx context.Context, member uint64, revision int64) (mvcc.HashKV, error)
	// Timeout bounds each call of Ask.
	Timeout time.Duration
}

// hashes maps member IDs to their responses.
type hashes map[uint64]mvcc.HashKV

// Decide compares the hashes at each voter's current revision, newest first, until a majority settles the matter.
func (v Vote) Decide(ctx context.Context) Verdict {
	current := v.collect(ctx, latest, nil)
	var revisions []int64
	for _, h := range current {
		if h.HashRevision <= current[v.Self].HashRevision {
			revisions = append(revisions, h.HashRevision)
		}
	}
	slices.Sort(revisions)
	opponents := slices.Clone(v.Opponents)
	for _, revision := range slices.Backward(slices.Compact(revisions)) {
		b := v.count(v.collect(ctx, revision, current))
		differing := slices.DeleteFunc(b.Opponents, func(id uint64) bool { return id == v.Witness })
		switch opponents = append(opponents, differing...); {
		case !b.Majority:
		case !b.Prevails():
			return Outvoted
		case len(opponents) == 0:
			return Uncontested
		case !slices.ContainsFunc(opponents, func(id uint64) bool { return !slices.Contains(differing, id) }):
			return Upheld
		}
	}
	if len(opponents) == 0 {
		return Uncontested
	}
	return Tied
}

// count counts the hashes that cover the same rows as this member's.
func (v Vote) count(got hashes) ballot.Ballot {
	own, hashed := got[v.Self]
	sums := map[uint64]uint32{}
	for id, h := range got {
		if hashed && h.CompactRevision == own.CompactRevision && h.HashRevision == own.HashRevision {
			sums[id] = h.Hash
		}
	}
	return ballot.Count(v.Self, v.Voters, sums, nil)
}

// collect returns the hashes at a revision. It requests only those that exist according to current, and are not in it.
func (v Vote) collect(ctx context.Context, revision int64, current hashes) hashes {
	members := slices.Compact(slices.Sorted(slices.Values(append([]uint64{v.Self}, v.Voters...))))
	members = slices.DeleteFunc(members, func(id uint64) bool { return revision != latest && current[id].HashRevision <= revision })
	ask := func(ctx context.Context, id uint64) (mvcc.HashKV, error) { return v.hash(ctx, id, revision) }
	got := ballot.Collect(ctx, members, ask, ballot.Within[mvcc.HashKV](ballot.NoLimit)).Values
	for id, h := range current {
		if h.HashRevision == revision {
			got[id] = h
		}
	}
	return got
}

func (v Vote) hash(ctx context.Context, id uint64, revision int64) (mvcc.HashKV, error) {
	if id == v.Self {
		return v.Own(revision)
	}
	ctx, cancel := context.WithTimeout(ctx, v.Timeout)
	defer cancel()
	h, err := v.Ask(ctx, id, revision)
	h.HashRevision = cmp.Or(h.HashRevision, revision, h.Revision) // etcd reports it only from 3.6 on
	return h, err
}
