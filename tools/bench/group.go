package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"quoin.dev/api/etcdserverpb"
	"quoin.dev/pkg/sleep"
	"quoin.dev/quoin/internal/launch"
)

const (
	groupSize = 3
	// settleTimeout bounds how long a cluster may take until it has a leader that all know, or until a member has caught up.
	settleTimeout = 10 * time.Minute
	groupPoll     = 5 * time.Millisecond
	statusTimeout = time.Second
)

// node is a member of a group, with a connection to it.
type node struct {
	*member
	*remote
}

// group is a cluster of real processes. Members may be down for a while; that is what it is for.
type group struct {
	options   *options
	contender contender
	dir       string
	size      int // at the start
	nodes     []*node
}

// start starts a new cluster, and waits until it has a leader. If create is not nil, it first creates each data directory. The caller
// must call remove, even after an error.
func (g *group) start(ctx context.Context, create func(*node) error) error {
	for range g.size {
		if err := g.reserve(ctx); err != nil {
			return err
		}
	}
	launch.Bootstrap(g.nodes...)
	for i := 0; create != nil && i < g.size; i++ {
		err := create(g.nodes[i])
		syscall.Sync() // or the member's first fsync would write the whole database
		if err == nil && g.nodes[i].cgroup != nil {
			// A cached page counts against the cgroup that first touched it. The member must pay for its database, as in a container.
			err = dropPageCache(g.nodes[i].DB())
		}
		if err != nil {
			return err
		}
	}
	for _, n := range g.nodes {
		if err := n.Launch(ctx); err != nil {
			return err
		}
	}
	for _, n := range g.nodes {
		if err := n.awaitReady(ctx); err != nil {
			return err
		}
	}
	_, err := g.leader(ctx)
	return err
}

// reserve prepares one more member.
func (g *group) reserve(ctx context.Context) error {
	name := fmt.Sprint("m", len(g.nodes))
	m, err := newMember(ctx, g.options, g.contender, name, filepath.Join(g.dir, name))
	if err != nil {
		return err
	}
	if g.options.site.TLS {
		if err := g.secure(m); err != nil {
			return err
		}
	}
	if err := m.equip(ctx, g.options.site); err != nil {
		return err
	}
	r, err := newRemote(m.address, m.access)
	if err != nil {
		return err
	}
	g.nodes = append(g.nodes, &node{member: m, remote: r})
	return nil
}

// running are the members whose process is there.
func (g *group) running() []*node {
	var out []*node
	for _, n := range g.nodes {
		if n.Running() {
			out = append(out, n)
		}
	}
	return out
}

// remove kills all members, since a graceful shutdown may take long, and deletes their cgroups, disks and data.
func (g *group) remove() (err error) {
	for _, n := range g.nodes {
		err = errors.Join(err, n.Kill(), n.conn.Close())
	}
	return errors.Join(err, removeAll(g.dir))
}

func (g *group) members() (members []*member) {
	for _, n := range g.nodes {
		members = append(members, n.member)
	}
	return members
}

// leaderFirst is members in another order.
func (g *group) leaderFirst(leader *node) []*member {
	members, at := g.members(), slices.Index(g.nodes, leader)
	return slices.Concat(members[at:], members[:at])
}

func (g *group) Running() bool { return len(g.running()) == len(g.nodes) }

func (g *group) Tail() string {
	var out strings.Builder
	for _, n := range g.nodes {
		fmt.Fprintf(&out, "%s:\n%s\n", n.Name, n.Tail())
	}
	return out.String()
}

// splitFollower returns a follower, and the other members.
func (g *group) splitFollower(leader *node) (*node, []*node) {
	at := slices.IndexFunc(g.nodes, func(n *node) bool { return n != leader })
	return g.nodes[at], slices.Delete(slices.Clone(g.nodes), at, at+1)
}

// until calls done again and again until it says so.
func until(ctx context.Context, what string, done func() bool) error {
	ctx, cancel := context.WithTimeoutCause(ctx, settleTimeout, fmt.Errorf("%s: not within %v", what, settleTimeout))
	defer cancel()
	for !done() {
		if err := sleep.For(ctx, groupPoll); err != nil {
			return context.Cause(ctx)
		}
	}
	return nil
}

// leader waits until all running members agree on one of them.
func (g *group) leader(ctx context.Context) (leader *node, err error) {
	err = until(ctx, "a leader", func() bool {
		var states []*etcdserverpb.StatusResponse
		nodes := g.running()
		for _, n := range nodes {
			s, err := n.status(ctx)
			if err != nil {
				return false
			}
			states = append(states, s)
		}
		i := agreed(states)
		if i >= 0 {
			leader = nodes[i]
		}
		return i >= 0
	})
	return leader, err
}

// agreed is the place of the member that all hold for the leader, -1 if there is none.
func agreed(states []*etcdserverpb.StatusResponse) int {
	at := -1
	for i, s := range states {
		if s.Leader != states[0].Leader {
			return -1
		}
		if s.Header.MemberId == s.Leader {
			at = i
		}
	}
	return at
}

// caughtUp waits until a member has applied what another one had applied just before.
func (g *group) caughtUp(ctx context.Context, n *node) error {
	return until(ctx, n.Name+" catches up", func() bool {
		var most uint64
		for _, other := range g.running() {
			if other == n {
				continue
			}
			s, err := other.status(ctx)
			if err != nil {
				return false
			}
			most = max(most, s.RaftAppliedIndex)
		}
		s, err := n.status(ctx)
		return err == nil && s.Leader != 0 && s.RaftAppliedIndex >= most
	})
}
