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

	"quoin.dev/server/errs"
	"quoin.dev/storage/state/apply"
)

// binding returns the parts of a digest whose difference counts.
func binding(s apply.Digest) apply.Digest {
	s.Advisory = 0
	return s
}

// differences names the binding parts that differ.
func differences(s, other apply.Digest) (parts []string) {
	for i, name := range [...]string{"auth", "leases", "members", "alarms"} {
		if [...]uint64{s.Auth, s.Leases, s.Members, s.Alarms}[i] != [...]uint64{other.Auth, other.Leases, other.Members, other.Alarms}[i] {
			parts = append(parts, name)
		}
	}
	return parts
}

// stateGrace is how long a member that could start waits for further peers, if its majority includes some that compare only keys.
// On slow links it waits as long again as that majority took.
const stateGrace = 500 * time.Millisecond

// stateRound is what the members reported for one raft index.
type stateRound struct {
	index uint64
	responses[apply.Digest]
	ballot
}

// keysOnly reports whether a peer has responded that it does not compare states.
func (r *stateRound) keysOnly(member uint64) bool {
	return errors.Is(r.errors[member], errs.ErrNoState)
}

// countStates counts the binding parts. A member that compares only keys is excused.
func (c *Checker) countStates(own apply.Digest, got responses[apply.Digest]) ballot {
	states, excused := map[uint64]apply.Digest{c.h.ID: binding(own)}, map[uint64]bool{}
	for id, s := range got.values {
		states[id] = binding(s)
	}
	for id, err := range got.errors {
		excused[id] = errors.Is(err, errs.ErrNoState)
	}
	return count(c.h.ID, c.h.Peers.Voters(), states, excused)
}

// collectStates requests the state at index from all peers. With brief, it returns as soon as the voters confirm the local one.
func (c *Checker) collectStates(ctx context.Context, index uint64, timeout time.Duration, brief bool) (*stateRound, error) {
	own, err := c.h.Store.DigestAt(index)
	if err != nil {
		return nil, err
	}
	begun := time.Now()
	ask := func(ctx context.Context, id uint64) (apply.Digest, error) { return c.h.Peers.DigestAt(ctx, id, index) }
	got := collect(ctx, c.h.Peers.Others(), ask, func(got responses[apply.Digest]) time.Duration {
		switch b := c.countStates(own, got); {
		case brief && b.prevails:
			return 0
		case brief && b.verdict == confirmed:
			return max(stateGrace, time.Since(begun))
		}
		return timeout
	})
	got.values[c.h.ID] = own
	return &stateRound{index, got, c.countStates(own, got)}, nil
}

// stateRounds returns the rounds that compare the apply.Digest.
func (c *Checker) stateRounds() round {
	var index uint64
	forgotten := true
	return func(ctx context.Context, patience time.Duration, _ bool) (ballot, error) {
		if forgotten { // otherwise the index stays, so that slow peers can reach it
			index = c.h.Applied.Load()
		}
		r, err := c.collectStates(ctx, index, min(patience, 4*c.o.Patience), true) // a silent peer must not delay the next round for long
		forgotten = errors.Is(err, errs.ErrStateForgotten)
		if forgotten {
			return ballot{}, nil
		}
		if err := cmp.Or(ctx.Err(), err); err != nil {
			return ballot{}, err
		}
		forgotten = errors.Is(errors.Join(slices.Collect(maps.Values(r.errors))...), errs.ErrStateForgotten)
		if r.verdict == disputed {
			c.undecided(true, "its users, roles, leases, members or alarms differ from a peer's, and too few quoin members respond to "+
				"decide which are correct. Start the members that are down before you change any data directory")
		} else if r.verdict != undecided {
			c.logStates(r)
		}
		return r.ballot, nil
	}
}

// checkState is the leader's periodic comparison of states.
func (c *Checker) checkState(ctx context.Context) {
	r, err := c.collectStates(ctx, c.h.Applied.Load(), c.o.Patience, false)
	if err != nil || ctx.Err() != nil {
		return
	}
	c.logStates(r)
	c.raise(ctx, r.diverged())
}

// logStates logs how each peer differs from this member.
func (c *Checker) logStates(r *stateRound) {
	for _, id := range c.h.Peers.Others() {
		if theirs, responded := r.values[id]; responded && theirs != r.values[c.h.ID] {
			c.logState(r, id)
		}
	}
}

func (c *Checker) logState(r *stateRound, peer uint64) {
	logger := c.h.Logger.With(zap.String("member-id", fmt.Sprintf("%x", peer)), zap.Uint64("raft-index", r.index))
	if parts := differences(r.values[c.h.ID], r.values[peer]); len(parts) > 0 {
		logger.Error("found data inconsistency with a peer outside the keys", zap.Strings("different-parts", parts))
	} else {
		logger.Warn("a peer has other password hashes, another auth revision or other member attributes; older etcd releases leave " +
			"such differences")
	}
}
