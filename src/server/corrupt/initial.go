package corrupt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"go.uber.org/zap"

	"quoin.dev/server/internal/safety/tiebreak"
	"quoin.dev/storage/mvcc"
)

// ErrUnconfirmed means that the comparison at startup has found no majority for or against this member's data yet.
var ErrUnconfirmed = errors.New("etcdserver: this member's data is not confirmed by a majority")

// Pauses between two rounds of the comparison at startup. Usually a peer has only not reached the revision yet.
const (
	firstPause   = 20 * time.Millisecond
	longestPause = 5 * time.Second
)

// latestRevision asks each member for the hash of its current revision.
const latestRevision = 0

// Initial compares this member with its peers before it serves requests. It returns nil once a majority of the voters has the same
// data, and ErrDiffers once a majority agrees on other data. Anything else, such as a peer that does not respond or a tie that no
// earlier revision breaks, decides nothing: Initial then tries again until ctx ends.
func (c *Checker) Initial(ctx context.Context) error {
	if err := c.initialKeys(ctx); err != nil || c.h.State == nil {
		return err
	}
	return c.initialState(ctx)
}

func (c *Checker) initialKeys(ctx context.Context) error {
	revision, err := c.h.Revision()
	if err != nil {
		return err
	}
	begun, patience, done := time.Now(), c.o.Patience, stopCondition(c.untilVotersAgree)
	for pause, opposed := firstPause, c.h.Disputed != nil && c.h.Disputed(); ; pause = min(2*pause, longestPause) {
		if voters := c.voters(); len(voters) == 1 && voters[0] == c.h.ID {
			return nil
		}
		round := time.Now()
		t, err := c.tally(ctx, revision, patience, done)
		if err := cmp.Or(ctx.Err(), err); err != nil {
			return err
		}
		switch t.verdict() {
		case confirmed:
			if len(t.diverged) > 0 {
				c.log(t.comparison, t.revision) // the leader raises the alarm
			}
			c.h.Logger.Info("initial corruption check passed", zap.Int64("revision", t.revision), zap.Int("members-compared", t.compared))
			return nil
		case outvoted:
			c.log(t.comparison, t.revision)
			return ErrOutvoted
		case disputed:
			c.undecided(true, "its hash at revision %d differs from a peer's, and no majority shows which is correct. "+
				"Start the members that are down before you change any data directory", t.revision)
			if c.breakTie(ctx, t, patience) {
				return nil
			}
		case undecided:
			c.noteSilence(t.ballot, begun)
		}
		took := time.Since(round)
		if took >= patience {
			patience *= 2
		}
		if revision, err = c.nextRevision(revision, t); err != nil {
			return err
		}
		done, opposed = untilAllAnswered, opposed || t.opposing > 0
		if !opposed { // the peers may stay out of reach for good, and each round walks the whole index
			pause = max(pause, time.Since(begun)/2)
		}
		select {
		case <-time.After(max(pause, took)):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// breakTie reports whether voters that are behind confirm this member's keys. If they outvote it, it only stops leading: until they have
// caught up, the others need its hash and its vote.
func (c *Checker) breakTie(ctx context.Context, t votes, timeout time.Duration) bool {
	if t.agreeing+len(t.opponents) == t.voters {
		return false
	}
	vote := tiebreak.Vote{Self: c.h.ID, Voters: c.voters(), Opponents: t.opponents, Own: c.running.own, Ask: c.running.ask, Timeout: timeout}
	switch vote.Decide(ctx) {
	case tiebreak.Upheld:
		c.log(t.comparison, t.revision)
		c.h.Logger.Info("initial corruption check passed at the revision of a member that is behind")
		return true
	case tiebreak.Outvoted:
		if c.h.Differs != nil {
			c.h.Differs()
		}
	}
	return false
}

// nextRevision returns the revision of the next round. It stays the same if possible, so that slow peers can reach it.
func (c *Checker) nextRevision(last int64, t votes) (int64, error) {
	switch {
	case last == latestRevision, t.comparison == nil:
		return c.h.Revision()
	case t.compared < len(t.peerHashes), last <= t.localHash.CompactRevision:
		// For the revision of a compaction, members that ran it return the hash from before it, and etcd 3.5 none. If nothing has been
		// written since, only the hash of the latest revision is the same everywhere.
		return latestRevision, nil
	}
	return last, nil
}

// noteSilence reports that too few voters respond, unless the comparison has only just begun.
func (c *Checker) noteSilence(b ballot, begun time.Time) {
	if time.Since(begun) > c.o.Patience/3 {
		c.undecided(false, "only %d of %d voting members could be compared. Start the members that are down, then run `quoinctl status`",
			b.agreeing+b.keysOnly, b.voters)
	}
}

func (c *Checker) undecided(disputed bool, format string, args ...any) {
	if c.h.Undecided != nil {
		c.h.Undecided(fmt.Errorf("%w: %s", ErrUnconfirmed, fmt.Sprintf(format, args...)), disputed)
	}
}

func (c *Checker) voters() []uint64 {
	if c.h.Voters == nil {
		return append(c.h.Others(), c.h.ID)
	}
	return c.h.Voters()
}

// votes counts a comparison among the voters.
type votes struct {
	*comparison // nil if the round failed
	revision    int64
	ballot
	opponents []uint64 // all voters with other data
}

func (c *Checker) untilVotersAgree(v *comparison) bool {
	t := c.count(v, func(mvcc.HashKV) bool { return false })
	return t.verdict() == confirmed
}

// count groups the voters by their data. ahead reports whether a peer has revisions that this member will never have.
func (c *Checker) count(v *comparison, ahead func(mvcc.HashKV) bool) votes {
	voters := c.voters()
	t, groups := votes{comparison: v, revision: v.localHash.HashRevision, ballot: ballot{voters: len(voters)}}, map[[2]int64]int{}
	for _, id := range voters {
		h, responded := v.peerHashes[id]
		switch same := comparable(v.localHash, h); {
		case id == c.h.ID, responded && same && h.Hash == v.localHash.Hash && !ahead(h):
			t.agreeing++
		case responded && (same || ahead(h)):
			group := [2]int64{int64(h.Hash), h.CompactRevision}
			groups[group]++
			t.opponents = append(t.opponents, id)
			t.opposing = max(t.opposing, groups[group])
		}
	}
	return t
}

// tally runs one round.
func (c *Checker) tally(ctx context.Context, revision int64, patience time.Duration, done stopCondition) (votes, error) {
	failed := votes{ballot: ballot{voters: len(c.voters())}}
	v, err := c.compare(ctx, revision, c.running, patience, done)
	if errors.Is(err, mvcc.ErrCompacted) {
		return failed, nil
	} else if err != nil {
		return failed, err
	}
	// Equal hashes at one revision leave open whether a peer has more revisions for the same log entries. After a read index this
	// member has applied all that the peers had when they responded, so it must have their revisions too.
	now, err := c.h.Revision()
	ahead := func(h mvcc.HashKV) bool { return h.Revision > now }
	if err == nil && slices.ContainsFunc(slices.Collect(maps.Values(v.peerHashes)), ahead) {
		if c.h.ReadIndex(ctx) != nil {
			return failed, nil
		}
		now, err = c.h.Revision()
	}
	return c.count(v, ahead), err
}
