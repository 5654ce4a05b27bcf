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

	"quoin.dev/server/internal/safety/ballot"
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
	for {
		err := c.initialKeys(ctx)
		if c.h.State == nil {
			return err
		}
		if err == nil {
			err = c.initialState(ctx)
		}
		if err != ErrOutvoted || c.othersAgree(ctx) {
			return err
		}
		// Each of two members that are wrong in different ways is part of the majority against the other.
		c.h.Differs()
		c.undecided(true, "it differs from a majority, but those members do not agree among themselves. Run `quoinctl status`")
		if err := pause(ctx, longestPause); err != nil {
			return err
		}
	}
}

// othersAgree reports whether a majority of the voters agrees on other data than this member's, in keys and State alike.
func (c *Checker) othersAgree(ctx context.Context) bool {
	revision, err := c.h.Revision()
	r, failed := c.collectStates(ctx, c.h.Applied(), c.o.Patience, false) // first, since peers wait for the index but not for the revision
	if err != nil || failed != nil {
		return false
	}
	if r.Excused > 0 {
		return true // there is no repair among etcd members
	}
	type data struct {
		keys
		State
	}
	v, _ := c.tally(ctx, revision, c.longer(c.o.Patience), false)
	if next, _ := c.nextRevision(revision, v); next != revision {
		v, _ = c.tally(ctx, next, c.longer(c.o.Patience), false)
	}
	all := map[uint64]data{}
	for id, k := range v.keys {
		if s, responded := r.Values[id]; responded {
			all[id] = data{k, s.binding()}
		}
	}
	return ballot.Count(c.h.ID, c.voters(), all, nil).Verdict() == ballot.Outvoted
}

func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (c *Checker) initialKeys(ctx context.Context) error {
	revision, err := c.h.Revision()
	if err != nil {
		return err
	}
	begun, patience, opposed := time.Now(), c.o.Patience, c.h.Disputed != nil && c.h.Disputed()
	for wait := firstPause; !c.alone(); wait = min(2*wait, longestPause) {
		round := time.Now()
		v, err := c.tally(ctx, revision, patience, wait == firstPause)
		if err := cmp.Or(ctx.Err(), err); err != nil {
			return err
		}
		switch v.Verdict() {
		case ballot.Confirmed:
			if len(v.Dissenters) > 0 {
				c.log(v, v.Dissenters) // the leader raises the alarm
			}
			c.h.Logger.Info("initial corruption check passed", zap.Int64("revision", v.localHash.HashRevision), zap.Int("members-compared", v.compared()))
			return nil
		case ballot.Outvoted:
			c.log(v, v.Dissenters)
			return ErrOutvoted
		case ballot.Disputed:
			c.undecided(true, "its hash at revision %d differs from a peer's, and no majority shows which is correct. "+
				"Start the members that are down before you change any data directory", v.localHash.HashRevision)
			if c.breakTie(ctx, v, patience) {
				return nil
			}
		case ballot.Undecided:
			c.noteSilence(v.Ballot, begun)
		}
		took := time.Since(round)
		if took >= patience {
			patience *= 2
		}
		if revision, err = c.nextRevision(revision, v); err != nil {
			return err
		}
		if opposed = opposed || v.Opposing > 0; !opposed { // the peers may stay out of reach for good, and each round walks the whole index
			wait = max(wait, time.Since(begun)/2)
		}
		if err := pause(ctx, max(wait, took)); err != nil {
			return err
		}
	}
	return nil
}

// breakTie reports whether voters that are behind confirm this member's keys. If they outvote it, it only stops leading: until they have
// caught up, the others need its hash and its vote.
func (c *Checker) breakTie(ctx context.Context, v *comparison, timeout time.Duration) bool {
	if v.Agreeing+len(v.Opponents) == v.Voters {
		return false
	}
	vote := tiebreak.Vote{Self: c.h.ID, Voters: c.voters(), Opponents: v.Opponents, Own: c.running.own, Ask: c.running.ask, Timeout: timeout}
	switch vote.Decide(ctx) {
	case tiebreak.Upheld:
		c.log(v, diverged(v.Ballot))
		c.h.Logger.Info("initial corruption check passed at the revision of a member that is behind")
		return true
	case tiebreak.Outvoted:
		c.h.Differs()
	}
	return false
}

// nextRevision returns the revision of the next round. It stays the same if possible, so that slow peers can reach it.
func (c *Checker) nextRevision(last int64, v *comparison) (int64, error) {
	switch {
	case last == latestRevision, v.keys == nil:
		return c.h.Revision()
	case v.compared() < len(v.peerHashes), last <= v.localHash.CompactRevision:
		// For the revision of a compaction, members that ran it return the hash from before it, and etcd 3.5 none. If nothing has been
		// written since, only the hash of the latest revision is the same everywhere.
		return latestRevision, nil
	}
	return last, nil
}

// noteSilence reports that too few voters respond, unless the comparison has only just begun.
func (c *Checker) noteSilence(b ballot.Ballot, begun time.Time) {
	if time.Since(begun) > c.o.Patience/3 {
		c.undecided(false, "only %d of %d voting members could be compared. Start the members that are down, then run `quoinctl status`",
			b.Agreeing+b.Excused, b.Voters)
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

// alone reports whether this member is the only voter.
func (c *Checker) alone() bool { return slices.Equal(c.voters(), []uint64{c.h.ID}) }

// tally runs one round. One that fails counts nobody.
func (c *Checker) tally(ctx context.Context, revision int64, patience time.Duration, brief bool) (*comparison, error) {
	failed := &comparison{Ballot: ballot.Ballot{Voters: len(c.voters())}}
	v, err := c.compare(ctx, revision, c.running, patience, brief)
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
	if err != nil {
		return failed, err
	}
	return c.count(v.localHash, v.peerHashes, now), nil
}
