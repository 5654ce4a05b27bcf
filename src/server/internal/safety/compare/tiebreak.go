package compare

import (
	"context"
	"slices"
	"time"

	"quoin.dev/storage/mvcc"
)

// A voter that is behind has no hash for a disputed revision, and after a snapshot it would only repeat the sender's. But the others can
// still hash its revision, unless they have compacted since. If they already differ there, it completes a majority.

// MaySend compares the keys with some voters before a snapshot, and returns false if one differs and no majority shows who is right.
// The receiver counts toward a majority, but is no opponent if it differs. If a majority is against this member, it calls Findings.Differs.
func (c *Checker) MaySend(ctx context.Context, receiver uint64, voters []uint64, timeout time.Duration) bool {
	return c.compareRevisions(ctx, voters, nil, receiver, timeout) != disputed
}

// compareRevisions compares the hashes at each voter's current revision, newest first, until a majority settles the matter. opponents
// are already known to differ, and witness is never one. Only a majority that contradicts all of them confirms this member.
func (c *Checker) compareRevisions(ctx context.Context, voters, opponents []uint64, witness uint64, timeout time.Duration) verdict {
	hashes := func(members []uint64, revision int64) map[uint64]mvcc.HashKV {
		ask := func(ctx context.Context, id uint64) (mvcc.HashKV, error) {
			ctx, cancel := context.WithTimeout(ctx, timeout) // the local hash ignores it
			defer cancel()
			return c.hashAt(revision, c.running)(ctx, id)
		}
		return collect(ctx, members, ask, within[mvcc.HashKV](noLimit)).values
	}
	members := slices.Compact(slices.Sorted(slices.Values(append([]uint64{c.h.ID}, voters...))))
	current := hashes(members, latestRevision)
	var revisions []int64
	for _, h := range current {
		if h.HashRevision <= current[c.h.ID].HashRevision {
			revisions = append(revisions, h.HashRevision)
		}
	}
	slices.Sort(revisions)
	for _, revision := range slices.Backward(slices.Compact(revisions)) {
		ahead := slices.DeleteFunc(slices.Clone(members), func(id uint64) bool { return current[id].HashRevision <= revision })
		got := hashes(ahead, revision)
		for id, h := range current {
			if h.HashRevision == revision {
				got[id] = h
			}
		}
		if _, hashed := got[c.h.ID]; !hashed {
			continue
		}
		b := c.countKeys(got, noLastRevision)
		differing := slices.DeleteFunc(b.opponents, func(id uint64) bool { return id == witness })
		opponents = slices.Concat(opponents, differing)
		unanswered := slices.ContainsFunc(opponents, func(id uint64) bool { return !slices.Contains(differing, id) })
		if b.verdict == outvoted {
			c.h.Findings.Differs() // only a suspicion: until the others have caught up, they need its hash and its vote
			return outnumbered
		}
		if b.verdict == confirmed && !unanswered {
			return confirmed
		}
	}
	if len(opponents) > 0 {
		return disputed
	}
	return undecided
}
