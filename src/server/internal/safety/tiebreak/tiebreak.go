// Package tiebreak settles a disputed hash with the help of voters that are behind.
//
// Such a voter has no hash for the disputed revision, and after a snapshot it would only repeat the sender's. But the others can still
// hash its revision, unless they have compacted since. If they already differ there, it completes a majority.
package tiebreak

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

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
		got := v.collect(ctx, revision, current)
		votes, differing := v.count(got)
		opponents = append(opponents, differing...)
		for hash, n := range votes {
			switch {
			case n <= len(v.Voters)/2:
			case hash != got[v.Self].Hash:
				return Outvoted
			case len(opponents) == 0:
				return Uncontested
			case !slices.ContainsFunc(opponents, func(id uint64) bool { return !slices.Contains(differing, id) }):
				return Upheld
			}
		}
	}
	if len(opponents) == 0 {
		return Uncontested
	}
	return Tied
}

// count returns the number of voters for each hash that covers the same rows as this member's, and the opponents among them.
func (v Vote) count(got hashes) (votes map[uint32]int, differing []uint64) {
	own, ok := got[v.Self]
	if !ok {
		return nil, nil
	}
	votes = map[uint32]int{}
	for _, id := range v.Voters {
		if h, ok := got[id]; ok && h.CompactRevision == own.CompactRevision && h.HashRevision == own.HashRevision {
			if votes[h.Hash]++; h.Hash != own.Hash && id != v.Witness {
				differing = append(differing, id)
			}
		}
	}
	return votes, differing
}

// collect returns the hashes at a revision. It requests only those that exist according to current, and are not in it.
func (v Vote) collect(ctx context.Context, revision int64, current hashes) hashes {
	ctx, cancel := context.WithTimeout(ctx, v.Timeout)
	defer cancel()
	got := hashes{}
	maps.Copy(got, current)
	maps.DeleteFunc(got, func(_ uint64, h mvcc.HashKV) bool { return h.HashRevision != revision })
	var mu sync.Mutex // guards got
	var asking sync.WaitGroup
	for _, id := range slices.Compact(slices.Sorted(slices.Values(append([]uint64{v.Self}, v.Voters...)))) {
		if revision != latest && current[id].HashRevision <= revision {
			continue
		}
		asking.Go(func() {
			if h, err := v.hash(ctx, id, revision); err == nil {
				mu.Lock()
				defer mu.Unlock()
				got[id] = h
			}
		})
	}
	asking.Wait()
	return got
}

func (v Vote) hash(ctx context.Context, id uint64, revision int64) (mvcc.HashKV, error) {
	if id == v.Self {
		return v.Own(revision)
	}
	h, err := v.Ask(ctx, id, revision)
	h.HashRevision = cmp.Or(h.HashRevision, revision, h.Revision) // etcd reports it only from 3.6 on
	return h, err
}
