//go:build linux

package fault

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"quoin.dev/quoin/robustness/cluster"
	"quoin.dev/quoin/robustness/netfault"
)

var networkKinds = []Kind{
	{Name: "isolate", What: "partitions each target from all other members; clients can still reach it", inject: cut(isolateLinks)},
	{Name: "split", What: "partitions the cluster into the targets and the other members", inject: cut(splitLinks)},
	{Name: "mute", What: "drops packets from the targets to other members (one-way partition)", inject: cut(outgoing)},
	{Name: "deaf", What: "drops packets from other members to the targets (one-way partition)", inject: cut(incoming)},
	{Name: "bridge", What: "partitions the cluster into two halves that can both reach only the target", inject: cut(bridge)},
	{Name: "broken-link", What: "partitions the target from one other member", inject: breakLink},
	{Name: "flap", What: "repeatedly partitions and reconnects the targets", inject: flap},
	{Name: "delay", What: "delays packets between the targets and other members", Usual: 100, Unit: "ms", inject: links(func(amount int) netfault.Condition {
		return netfault.Condition{Delay: time.Duration(amount) * time.Millisecond, Jitter: time.Duration(amount) * time.Millisecond / 5}
	})},
	{Name: "loss", What: "drops random packets between the targets and other members", Usual: 30, Unit: "percent", inject: links(func(amount int) netfault.Condition {
		return netfault.Condition{LossPercent: amount}
	})},
	{Name: "slow-link", What: "limits the bandwidth between the targets and other members", Usual: 64 << 10, Unit: "bytes/s", inject: links(func(amount int) netfault.Condition {
		return netfault.Condition{BytesPerSecond: amount}
	})},
	{Name: "reset", What: "resets connections between the targets and other members as soon as they are used", inject: links(func(int) netfault.Condition {
		return netfault.Condition{Reset: true}
	})},
}

// A topology selects the links that a fault affects.
type topology func(all, victims []*cluster.Member) []netfault.Link

// isolateLinks returns the links in both directions between each victim and every other member, including other victims.
func isolateLinks(all, victims []*cluster.Member) []netfault.Link {
	return slices.Concat(outgoing(all, victims), incoming(all, victims))
}

func outgoing(all, victims []*cluster.Member) (links []netfault.Link) {
	for _, v := range victims {
		for _, m := range all {
			if m != v {
				links = append(links, netfault.Link{From: v.Name, To: m.Name})
			}
		}
	}
	return links
}

func incoming(all, victims []*cluster.Member) []netfault.Link {
	links := outgoing(all, victims)
	for i, l := range links {
		links[i] = netfault.Link{From: l.To, To: l.From}
	}
	return links
}

// splitLinks returns the links in both directions between the victims and the other members.
func splitLinks(all, victims []*cluster.Member) (links []netfault.Link) {
	for _, v := range victims {
		for _, m := range all {
			if !slices.Contains(victims, m) {
				links = append(links, netfault.Both(v.Name, m.Name)...)
			}
		}
	}
	return links
}

// bridge divides all members except the first victim into two halves, and returns the links between the halves in both directions.
func bridge(all, victims []*cluster.Member) (links []netfault.Link) {
	rest := slices.DeleteFunc(slices.Clone(all), func(m *cluster.Member) bool { return m == victims[0] })
	return splitLinks(rest, rest[:len(rest)/2])
}

// breakLink cuts the links between the first victim and a random other member.
func breakLink(_ context.Context, i *Injection) error {
	links := outgoing(i.Cluster.Members(), i.Victims[:1])
	if len(links) == 0 {
		return errors.New("the cluster has only one member")
	}
	l := links[i.random.IntN(len(links))]
	i.detail("%s and %s", l.From, l.To)
	return i.condition(netfault.Both(l.From, l.To), netfault.Condition{Drop: true})
}

func cut(t topology) func(context.Context, *Injection) error {
	return func(_ context.Context, i *Injection) error {
		return i.condition(t(i.Cluster.Members(), i.Victims), netfault.Condition{Drop: true})
	}
}

// links applies a condition in both directions between each victim and every other member.
func links(c func(amount int) netfault.Condition) func(context.Context, *Injection) error {
	return func(_ context.Context, i *Injection) error {
		i.detail("%d %s", i.Step.Amount, i.Kind.Unit)
		return i.condition(isolateLinks(i.Cluster.Members(), i.Victims), c(i.Step.Amount))
	}
}

// condition applies c to links until the fault is healed, and verifies that it affected traffic. No traffic is required if the victims were
// down because of another fault.
func (i *Injection) condition(links []netfault.Link, c netfault.Condition) error {
	links = dedupe(links)
	began := time.Now()
	i.onHeal(func(context.Context) error { return i.Net.Clear(links...) })
	i.addProof(func(context.Context) (string, error) {
		affected, err := i.affected(links)
		if err == nil && affected.None() {
			if !slices.ContainsFunc(i.Victims, func(m *cluster.Member) bool { return runningSince(m.Lives(), began) }) {
				return fmt.Sprintf("no traffic crossed %d links, because the targets were down", len(links)), nil
			}
			err = fmt.Errorf("no traffic on %d links was affected", len(links))
		}
		return fmt.Sprintf("affected %s on %d links", affected, len(links)), err
	})
	return i.Net.Set(c, links...)
}

// runningSince reports whether a single process has run continuously since t.
func runningSince(lives []cluster.Life, t time.Time) bool {
	return slices.ContainsFunc(lives, func(l cluster.Life) bool { return l.Ended.IsZero() && l.Started.Before(t) })
}

func dedupe(links []netfault.Link) []netfault.Link {
	slices.SortFunc(links, func(a, b netfault.Link) int { return strings.Compare(a.String(), b.String()) })
	return slices.Compact(links)
}

// affected returns the total traffic that the conditions on links have affected since they were set.
func (i *Injection) affected(links []netfault.Link) (all netfault.Count, err error) {
	for _, l := range links {
		n, err := i.Net.Bit(l.From, l.To)
		if err != nil {
			return all, err
		}
		all.Packets, all.Bytes, all.Connections = all.Packets+n.Packets, all.Bytes+n.Bytes, all.Connections+n.Connections
	}
	return all, nil
}

func flap(ctx context.Context, i *Injection) error {
	links, random := dedupe(isolateLinks(i.Cluster.Members(), i.Victims)), i.newRand()
	var times, packets atomic.Uint64
	i.onHeal(func(context.Context) error { return i.Net.Clear(links...) })
	i.addProof(func(context.Context) (string, error) {
		if packets.Load() == 0 {
			return "", fmt.Errorf("no packet was dropped in %d partitions", times.Load())
		}
		return fmt.Sprintf("partitioned %d times, %d packets dropped", times.Load(), packets.Load()), nil
	})
	i.background(context.WithoutCancel(ctx), func(ctx context.Context) error {
		for {
			if err := i.Net.Set(netfault.Condition{Drop: true}, links...); err != nil {
				return err
			}
			more := sleepBetween(ctx, random, 100*time.Millisecond, 1500*time.Millisecond)
			affected, err := i.affected(links)
			if err != nil {
				return err
			}
			packets.Add(affected.Packets)
			times.Add(1)
			if err := i.Net.Clear(links...); err != nil || !more {
				return err
			}
			if !sleepBetween(ctx, random, 100*time.Millisecond, 1000*time.Millisecond) {
				return nil
			}
		}
	})
	return nil
}
