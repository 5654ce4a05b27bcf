package compare

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"go.uber.org/zap"

	"quoin.dev/storage/mvcc"

	"quoin.dev/pkg/sleep"
	"quoin.dev/server/errs"
	"quoin.dev/server/internal/safety/standing"
	"quoin.dev/storage/state/apply"
)

// Pauses between two rounds of the comparison at startup. Usually a peer has only not reached the revision yet.
const (
	firstPause   = 20 * time.Millisecond
	longestPause = 5 * time.Second
)

// Initial compares this member with its peers before it serves requests. It returns nil once a majority of the voters has the same
// data, and errs.ErrDiffers once a majority agrees on other data. Anything else, such as a peer that does not respond or a tie that no
// earlier revision breaks, decides nothing: Initial then tries again until ctx ends.
func (c *Checker) Initial(ctx context.Context) error {
	for {
		err := c.repeat(ctx, c.keyRounds(), noLimit)
		if err == nil {
			err = c.repeat(ctx, c.stateRounds(), longestPause)
		}
		if err != standing.ErrOutvoted || c.othersAgree(ctx) {
			return err
		}
		// Each of two members that are wrong in different ways is part of the majority against the other.
		c.h.Findings.Differs()
		c.undecided(true, "it differs from a majority, but those members do not agree among themselves. Run `quoinctl status`")
		if err := sleep.For(ctx, longestPause); err != nil {
			return err
		}
	}
}

// Recheck is Initial for a member that serves. It does not call Findings.Undecided.
func (c *Checker) Recheck(ctx context.Context) error {
	quiet := *c
	quiet.onUndecided = func(error, bool) {}
	return quiet.Initial(ctx)
}

// CompareWith is Initial for a cluster of this member and one peer, with another Options.Patience and Findings.Undecided.
func (c *Checker) CompareWith(ctx context.Context, peer uint64, patience time.Duration, undecided func(error, bool)) error {
	pair := *c
	pair.h.Peers = onePeer{Peers: c.h.Peers, self: c.h.ID, peer: peer}
	pair.o.Patience, pair.onUndecided = patience, undecided
	return pair.Initial(ctx)
}

// onePeer is a cluster of two voters.
type onePeer struct {
	Peers
	self, peer uint64
}

func (p onePeer) Others() []uint64 { return []uint64{p.peer} }
func (p onePeer) Voters() []uint64 { return []uint64{p.peer, p.self} }

// othersAgree reports whether a majority of the voters agrees on other data than this member's, in keys and apply.Digest alike.
func (c *Checker) othersAgree(ctx context.Context) bool {
	revision, err := c.h.Store.Revision()
	// The states come first, since peers wait for the index but not for the revision.
	r, failed := c.collectStates(ctx, c.h.Applied.Load(), c.o.Patience, false)
	if err != nil || failed != nil {
		return false
	}
	if r.excused > 0 {
		return true // there is no repair among etcd members
	}
	type data struct {
		keys
		apply.Digest
	}
	v, _ := c.tally(ctx, revision, 2*c.o.Patience, false)
	if next, _ := c.nextRevision(revision, v); next != revision {
		v, _ = c.tally(ctx, next, 2*c.o.Patience, false)
	}
	all := map[uint64]data{}
	for id, k := range v.keys {
		if s, responded := r.values[id]; responded {
			all[id] = data{k, binding(s)}
		}
	}
	return count(c.h.ID, c.h.Peers.Voters(), all, nil).verdict == outvoted
}

// A round compares this member with its peers once. With brief, it need not wait for more than a majority.
// An empty ballot asks for another round.
type round func(ctx context.Context, patience time.Duration, brief bool) (ballot, error)

// repeat runs rounds until one decides, and returns the result of Initial. No pause between two exceeds maxPause.
func (c *Checker) repeat(ctx context.Context, next round, maxPause time.Duration) error {
	begun, patience, opposed := time.Now(), c.o.Patience, c.h.Findings.Disputed()
	for wait := firstPause; !c.alone(); wait = min(2*wait, longestPause) {
		started := time.Now()
		b, err := next(ctx, patience, wait == firstPause)
		switch err := cmp.Or(ctx.Err(), err); {
		case err != nil, b.verdict == confirmed:
			return err
		case b.verdict == outvoted:
			return standing.ErrOutvoted
		case b.verdict == outnumbered:
			return errs.ErrDiffers
		case b.verdict == undecided && b.voters > 0 && time.Since(begun) > c.o.Patience/3:
			c.undecided(false, "only %d of %d voting members could be compared. Start the members that are down, then run `quoinctl status`",
				b.agreeing+b.excused, b.voters)
		}
		took := time.Since(started)
		if took >= patience {
			patience *= 2
		}
		opposed = opposed || len(b.opponents) > 0
		if !opposed { // the peers may stay out of reach for good, and a round may walk the whole index
			wait = max(wait, time.Since(begun)/2)
		}
		if err := sleep.For(ctx, min(max(wait, took), maxPause)); err != nil {
			return err
		}
	}
	return nil
}

// keyRounds returns the rounds that compare the keys.
func (c *Checker) keyRounds() round {
	revision, failed := c.h.Store.Revision()
	return func(ctx context.Context, patience time.Duration, brief bool) (ballot, error) {
		if failed != nil {
			return ballot{}, failed
		}
		v, err := c.tally(ctx, revision, patience, brief)
		if err := cmp.Or(ctx.Err(), err); err != nil {
			return ballot{}, err
		}
		if v.verdict == disputed {
			c.undecided(true, "its hash at revision %d differs from a peer's, and no majority shows which is correct. "+
				"Start the members that are down before you change any data directory", v.localHash.HashRevision)
			if !v.complete() && c.compareRevisions(ctx, c.h.Peers.Voters(), v.opponents, unknownMember, patience) == confirmed {
				c.log(v, v.diverged())
				c.h.Logger.Info("initial corruption check passed at the revision of a member that is behind")
				return ballot{verdict: confirmed}, nil
			}
		}
		if len(v.minority) > 0 {
			c.log(v, v.minority) // the leader raises the alarm
		}
		if v.verdict == confirmed {
			c.h.Logger.Info("initial corruption check passed", zap.Int64("revision", v.localHash.HashRevision), zap.Int("members-compared", v.compared()))
		}
		revision, failed = c.nextRevision(revision, v)
		return v.ballot, nil
	}
}

// nextRevision returns the revision of the next round. It stays the same if possible, so that slow peers can reach it.
func (c *Checker) nextRevision(last int64, v *comparison) (int64, error) {
	switch {
	case last == latestRevision, v.keys == nil:
		return c.h.Store.Revision()
	case len(v.keys) < len(v.hashes), last <= v.localHash.CompactRevision:
		// For the revision of a compaction, members that ran it return the hash from before it, and etcd 3.5 none. If nothing has been
		// written since, only the hash of the latest revision is the same everywhere.
		return latestRevision, nil
	}
	return last, nil
}

func (c *Checker) undecided(disputed bool, format string, args ...any) {
	c.onUndecided(fmt.Errorf("%w: %s", errs.ErrUnconfirmed, fmt.Sprintf(format, args...)), disputed)
}

// alone reports whether this member is the only voter.
func (c *Checker) alone() bool { return slices.Equal(c.h.Peers.Voters(), []uint64{c.h.ID}) }

// tally runs one round. One that fails counts nobody.
func (c *Checker) tally(ctx context.Context, revision int64, patience time.Duration, brief bool) (*comparison, error) {
	failed := &comparison{ballot: ballot{voters: len(c.h.Peers.Voters())}}
	v, err := c.compare(ctx, revision, c.running, patience, brief)
	if errors.Is(err, mvcc.ErrCompacted) {
		return failed, nil
	} else if err != nil {
		return failed, err
	}
	// Equal hashes at one revision leave open whether a peer has more revisions for the same log entries. After a read index this
	// member has applied all that the peers had when they responded, so it must have their revisions too.
	now, err := c.h.Store.Revision()
	ahead := func(h mvcc.HashKV) bool { return h.Revision > now }
	if err == nil && slices.ContainsFunc(slices.Collect(maps.Values(v.hashes)), ahead) {
		if c.h.Reads.Wait(ctx) != nil {
			return failed, nil
		}
		now, err = c.h.Store.Revision()
	}
	if err != nil {
		return failed, err
	}
	return c.countKeys(v.hashes, now), nil
}
