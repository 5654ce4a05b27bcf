// Package authorship tells whether peers have altered the entries that this member wrote as the leader.
//
// A follower that got a wrong entry can later lead, and pass it on to a voter that was absent. The two then form a majority, although
// they are one opinion. The leader of the entry's term has the original, so it compares the logs before it yields.
package authorship

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"time"

	"quoin.dev/server/internal/safety/ballot"
	"quoin.dev/storage/wal"
)

// Run is consecutive entries of one term. Sum is a checksum of their data, and Vote the member's vote in that term, or 0.
type Run struct {
	First uint64 `json:"first"`
	Last  uint64 `json:"last"`
	Sum   uint32 `json:"sum"`
	Vote  uint64 `json:"vote"`
}

// Runs maps terms to runs.
type Runs map[uint64]Run

// Checker compares this member's WAL with its peers'.
type Checker struct {
	Self uint64
	// Peers lists the other voters.
	Peers func() []uint64
	// Records reads this member's WAL, like wal.Records.
	Records func(func(wal.Record) error) error
	// Ask calls Sum on a peer. One that cannot, such as an older release, has no runs.
	Ask     func(ctx context.Context, peer uint64, within Runs) (Runs, error)
	Timeout time.Duration
}

// Altered reports whether a peer has other data in an entry that this member wrote, as far as both WALs reach. It returns an error if
// it has found none, but too few peers have responded to outvote this member.
func (c *Checker) Altered(ctx context.Context) (bool, error) {
	written, err := c.read(nil)
	if err != nil || len(written) == 0 {
		return false, err
	}
	peers := c.Peers()
	ask := func(ctx context.Context, peer uint64) (Runs, error) { return c.Ask(ctx, peer, written) }
	got := ballot.Collect(ctx, peers, ask, ballot.Within[Runs](c.Timeout))
	voters, responded := append(peers, c.Self), map[uint64]bool{c.Self: false}
	for peer, theirs := range got.Values {
		ours, err := c.Sum(theirs)
		if err != nil {
			return false, err
		}
		for term, run := range theirs {
			own := ours[term]
			if own.First == run.First && own.Last == run.Last && own.Sum != run.Sum && !c.lost(term, voters, got.Values) {
				return true, nil
			}
		}
		responded[peer] = true
	}
	if ballot.Count(c.Self, voters, responded, nil).Verdict() != ballot.Outvoted {
		return false, errors.New("a majority has other data, but too few members respond to compare their logs")
	}
	return false, nil
}

// lost reports whether this member was only a candidate in a term, because a majority voted for another.
func (c *Checker) lost(term uint64, voters []uint64, peers map[uint64]Runs) bool {
	votes := map[uint64]uint64{c.Self: c.Self}
	for peer, runs := range peers {
		if vote := runs[term].Vote; vote != 0 {
			votes[peer] = vote
		}
	}
	return ballot.Count(c.Self, voters, votes, nil).Verdict() == ballot.Outvoted
}

// Sum returns what this member's WAL has of some runs.
func (c *Checker) Sum(within Runs) (Runs, error) {
	if len(within) == 0 {
		return nil, nil
	}
	return c.read(within)
}

// read returns the last run of each term within some bounds. Without bounds it takes the terms in which this member voted for itself.
func (c *Checker) read(within Runs) (Runs, error) {
	runs, votes := Runs{}, map[uint64]uint64{}
	err := c.Records(func(r wal.Record) error {
		if vote := r.HardState.GetVote(); vote != 0 {
			votes[r.HardState.GetTerm()] = vote
		}
		term, index := r.Entry.GetTerm(), r.Entry.GetIndex()
		if r.Entry == nil || within != nil && (index < within[term].First || index > within[term].Last) {
			return nil
		}
		run, begun := runs[term]
		if !begun || index != run.Last+1 {
			run = Run{First: index}
		}
		runs[term] = Run{First: run.First, Last: index, Sum: crc32.Update(run.Sum, crc32.IEEETable, r.Entry.GetData())}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("read the WAL: %w", err)
	}
	for term, run := range runs {
		run.Vote = votes[term]
		if runs[term] = run; within == nil && run.Vote != c.Self {
			delete(runs, term)
		}
	}
	return runs, nil
}
