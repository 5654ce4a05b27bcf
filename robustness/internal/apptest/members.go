package apptest

import (
	"context"
	"errors"
	"slices"
	"syscall"
	"time"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/pkg/sleep"
	"quoin.dev/quoin/robustness/internal/relay"
)

// This file has the faults that stop members or cut them off.

// ordered returns the members, starting with the one that the seed prefers.
func (f *injection) ordered() []*member {
	i := max(0, slices.IndexFunc(f.members, func(m *member) bool { return m.Name == f.step.Victims }))
	return slices.Concat(f.members[i:], f.members[:i])
}

func (f *injection) others(m *member) []*member {
	return slices.DeleteFunc(f.ordered(), func(other *member) bool { return other == m })
}

// inUse returns the member that clients depend on most: one with a watch, or else another open call, or else the latest request.
func (f *injection) inUse() *member {
	rank := func(m *member) []int {
		t := f.net.Traffic(m.Name)
		if t.Calls > 0 {
			return []int{min(t.Watches, 1), 1}
		}
		return []int{0, 0, t.Latest}
	}
	return slices.MaxFunc(f.ordered(), func(a, b *member) int { return slices.Compare(rank(a), rank(b)) })
}

func (f *injection) killLeader(ctx context.Context) error {
	old := f.inUse()
	f.begin("killing "+old.Name+" as the leader", f.exposure(old.Name, relay.All), old)
	err := retry(ctx, "make "+old.Name+" the leader", func(ctx context.Context) error {
		current, err := leader(ctx, f.members)
		if err == nil && current != old {
			_, err = current.MoveLeader(ctx, &pb.MoveLeaderRequest{TargetID: old.id})
		}
		return err
	})
	if err != nil {
		return err
	}
	if err := old.stop(ctx, syscall.SIGKILL); err != nil {
		return err
	}
	elected, err := leader(ctx, f.others(old))
	if err == nil {
		f.prove("%s is the new leader", elected.Name)
		f.rewriteWatched(ctx, elected)
	}
	return err
}

func (f *injection) restartAll(ctx context.Context) error {
	f.begin("restarting the members one at a time", f.exposure(relay.All, relay.All), f.ordered()...)
	for i, m := range f.ordered() {
		// Clients get time to reconnect to the previous member, as under an orchestrator.
		if i > 0 && sleep.For(ctx, time.Second) != nil {
			return ctx.Err()
		}
		if err := m.stop(ctx, syscall.SIGTERM); err != nil {
			return err
		}
		if err := f.recover(ctx); err != nil {
			return err
		}
		f.prove("%s has restarted (%d of %d)", m.Name, i+1, clusterSize)
	}
	return nil
}

// closingTime is the end of a scheduled outage, in which connections are accepted and closed, as by a load balancer. Unlike those that
// are refused, they show how fast a client retries.
const closingTime = 3 * time.Second

// outageTime precedes closingTime. Together they end well between two of gRPC's attempts to reconnect, at about 43 s and 70 s. So neither
// the verdict nor its time depends on chance.
const outageTime = 47 * time.Second

func (f *injection) stopAll(context.Context) error {
	f.begin("killing all members", func() string { // The relays do not see whom they refuse.
		if f.net.Traffic(relay.All).Requests == 0 {
			return ""
		}
		return reached("every client")
	}, f.members...)
	if err := f.kill(); err != nil {
		return err
	}
	f.prove("all members refuse connections")
	if f.scheduled() {
		f.undo = func(ctx context.Context) error { return errors.Join(f.admitClients(), sleep.For(ctx, closingTime)) }
	}
	return nil
}

const errNoService = unmet(startupOutage + " restarts a service, so it needs --for and a command, and cannot be injected on demand")

func (f *injection) restartInOutage(ctx context.Context) error {
	if !f.scheduled() {
		return errNoService
	}
	if err := f.stopAll(ctx); err != nil {
		return err
	}
	f.restartService()
	f.prove("the command is restarted while all members refuse connections")
	return nil
}

func (f *injection) loseQuorum(ctx context.Context) error {
	f.begin("cutting all members off from each other", f.exposure(relay.All, relay.All), f.members...)
	err := f.isolate(ctx, f.members...)
	if err == nil {
		f.prove("no member has a leader")
	}
	return err
}

func (f *injection) isolateMember(ctx context.Context) error {
	m := f.inUse()
	f.begin("cutting "+m.Name+" ("+m.ClientURL+") off from its peers", f.exposure(m.Name, m.Name), m)
	if err := f.isolate(ctx, m); err != nil {
		return err
	}
	elected, err := leader(ctx, f.others(m))
	if err == nil {
		f.prove("%s has no leader, and %s leads the other two", m.Name, elected.Name)
		f.rewriteWatched(ctx, elected)
	}
	return err
}

// isolate cuts members off from their peers, and waits until they have noticed.
func (f *injection) isolate(ctx context.Context, members ...*member) error {
	ids := map[string]uint64{}
	for _, m := range members {
		ids[m.Name] = m.id
		_, _ = m.header(ctx) // An expired token can only be replaced while there is a leader.
	}
	f.net.Set(relay.Rules{Isolated: ids})
	return retry(ctx, "partition the cluster", func(ctx context.Context) error {
		for _, m := range members {
			if s, err := m.Status(ctx, &pb.StatusRequest{}); err != nil {
				return err
			} else if s.Leader != 0 {
				return errors.New(m.Name + " still has a leader")
			}
		}
		return nil
	})
}

func (f *injection) silence(ctx context.Context) error {
	m := f.inUse()
	f.begin("dropping the client traffic of "+m.Name+" ("+m.ClientURL+")", f.affected, m)
	f.net.Set(relay.Rules{Silent: m.Name})
	f.prove("the open connections to %s are silent forever, and new ones until the fault is healed", m.Name)
	f.rewriteWatched(ctx, m)
	return nil
}
