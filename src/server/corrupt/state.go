package corrupt

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"
)

// Errors of Host.State and Host.AskState.
var (
	// ErrNoState means that a peer does not compare states. It is an etcd member or an older release.
	ErrNoState = errors.New("the member compares only keys")
	// ErrStateForgotten means that the member knows only later states.
	ErrStateForgotten = errors.New("the member no longer has the state at this raft index")
)

// State holds checksums of what the hash of the keys leaves out, at one raft index.
type State struct {
	Auth    uint64 `json:"auth"`
	Leases  uint64 `json:"leases"`
	Members uint64 `json:"members"`
	Alarms  uint64 `json:"alarms"`
	// Advisory covers what etcd may leave different on healthy members. A difference is only logged.
	Advisory uint64 `json:"advisory"`
}

func (s State) binding() State {
	s.Advisory = 0
	return s
}

// differences names the binding parts that differ.
func (s State) differences(other State) (parts []string) {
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
	index     uint64
	states    map[uint64]State // this member's included
	abstained map[uint64]bool  // with ErrNoState
	forgotten bool             // a member returned ErrStateForgotten
}

func (r *stateRound) count(self uint64, members []uint64) ballot {
	v, groups := ballot{voters: len(members)}, map[State]int{}
	for _, id := range members {
		switch s, responded := r.states[id]; {
		case r.abstained[id]:
			v.keysOnly++
		case !responded:
		case s.binding() == r.states[self].binding():
			v.agreeing++
		default:
			groups[s.binding()]++
			v.opposing = max(v.opposing, groups[s.binding()])
		}
	}
	return v
}

// collectStates requests the state at index from all peers. With starting, it returns as soon as the voters confirm the local one.
func (c *Checker) collectStates(ctx context.Context, index uint64, timeout time.Duration, starting bool) (*stateRound, error) {
	own, err := c.h.State(index)
	if err != nil {
		return nil, err
	}
	begun := time.Now()
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	type response struct {
		id    uint64
		state State
		err   error
	}
	others := c.h.Others()
	responses := make(chan response, len(others))
	for _, id := range others {
		go func() {
			s, err := c.h.AskState(ctx, id, index)
			responses <- response{id, s, err}
		}()
	}
	r := &stateRound{index: index, states: map[uint64]State{c.h.ID: own}, abstained: map[uint64]bool{}}
	var grace <-chan time.Time
	for range others {
		if v := r.count(c.h.ID, c.voters()); starting && v.prevails(v.agreeing) {
			break
		} else if starting && v.verdict() == confirmed && grace == nil {
			grace = time.After(max(stateGrace, time.Since(begun)))
		}
		select {
		case <-grace:
			return r, nil
		case a := <-responses:
			if a.err == nil {
				r.states[a.id] = a.state
			}
			r.abstained[a.id] = errors.Is(a.err, ErrNoState)
			r.forgotten = r.forgotten || errors.Is(a.err, ErrStateForgotten)
		}
	}
	return r, nil
}

// initialState is the part of Initial that compares states.
func (c *Checker) initialState(ctx context.Context) error {
	begun, index, timeout := time.Now(), c.h.Applied(), c.o.Patience
	for pause := firstPause; ; pause = min(2*pause, longestPause) {
		if voters := c.voters(); len(voters) == 1 && voters[0] == c.h.ID {
			return nil
		}
		round := time.Now()
		r, err := c.collectStates(ctx, index, timeout, true)
		if time.Since(round) >= timeout {
			timeout = c.longer(timeout)
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil && !errors.Is(err, ErrStateForgotten) {
			return err
		}
		if err == nil {
			switch v := r.count(c.h.ID, c.voters()); v.verdict() {
			case confirmed:
				c.logStates(r)
				return nil
			case outvoted:
				c.logStates(r)
				return ErrOutvoted
			case outnumbered:
				c.logStates(r)
				return ErrDiffers
			case disputed:
				c.undecided(true, "its users, roles, leases, members or alarms differ from a peer's, and too few quoin members respond to "+
					"decide which are correct. Start the members that are down before you change any data directory")
			case undecided:
				c.noteSilence(v, begun)
			}
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return ctx.Err()
		}
		if err != nil || r.forgotten { // otherwise the index stays, so that slow peers can reach it
			index = c.h.Applied()
		}
	}
}

// longer returns the timeout of the round after one that timed out. The bound keeps a silent peer from delaying the next round for long.
func (c *Checker) longer(timeout time.Duration) time.Duration { return min(2*timeout, 4*c.o.Patience) }

// checkState is the leader's periodic comparison of states.
func (c *Checker) checkState(ctx context.Context) {
	r, err := c.collectStates(ctx, c.h.Applied(), c.o.Patience, false)
	if err != nil || ctx.Err() != nil {
		return
	}
	c.logStates(r)
	states := map[uint64]State{}
	for id, s := range r.states {
		states[id] = s.binding()
	}
	voters := slices.DeleteFunc(slices.Clone(c.voters()), func(id uint64) bool { return r.abstained[id] })
	c.raise(ctx, dissenters(voters, states))
}

// logStates logs how each peer differs from this member.
func (c *Checker) logStates(r *stateRound) {
	own := r.states[c.h.ID]
	for _, id := range c.h.Others() {
		theirs, responded := r.states[id]
		if !responded || theirs == own {
			continue
		}
		logger := c.h.Logger.With(zap.String("member-id", fmt.Sprintf("%x", id)), zap.Uint64("raft-index", r.index))
		if parts := own.differences(theirs); len(parts) > 0 {
			logger.Error("found data inconsistency with a peer outside the keys", zap.Strings("different-parts", parts))
		} else {
			logger.Warn("a peer has other password hashes, another auth revision or other member attributes; older etcd releases leave " +
				"such differences")
		}
	}
}
