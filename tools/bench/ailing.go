package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"quoin.dev/pkg/sleep"
)

const (
	// ailingGrace is the time from the fault to the measurement, which lasts for ailingTime.
	ailingGrace, ailingTime = 10 * time.Second, 10 * time.Second
	ailingPause             = 500 * time.Millisecond
)

// ailment is a fault with which a leader keeps its quorum.
type ailment struct {
	name, help string
	site       site
	// inject returns at once. client is the follower that the client uses. heal fails unless the fault has taken effect.
	inject func(leader, client, other *node) (heal func() error, err error)
}

var ailments = []ailment{
	{name: "healthy", help: "is healthy", inject: func(_, _, _ *node) (func() error, error) { return func() error { return nil }, nil }},
	{name: "loss-2", help: "loses 2% of its packets", site: site{ownAddress: true}, inject: losePackets(2)},
	{name: "loss-10", help: "loses 10% of its packets", site: site{ownAddress: true}, inject: losePackets(10)},
	{name: "cpu", help: "has a tenth of a CPU", site: site{cpuQuota: true}, inject: starve},
	{name: "pause", help: "pauses for 0.5 s in every second", inject: func(leader, _, _ *node) (func() error, error) {
		return leader.Stutter(ailingPause), nil
	}},
	{name: "link", help: "cannot reach that follower", site: site{ownAddress: true}, inject: func(leader, client, _ *node) (func() error, error) {
		return leader.host.Drop(100, client.host)
	}},
}

func losePackets(percent int) func(leader, client, other *node) (func() error, error) {
	return func(leader, client, other *node) (func() error, error) {
		return leader.host.Drop(percent, client.host, other.host)
	}
}

func starve(leader, _, _ *node) (heal func() error, err error) {
	end, err := leader.cgroup.Starve(10)
	return func() error {
		_, err := end()
		return err
	}, err
}

// ailingScenes measure what a fault of the leader costs the client of a healthy follower.
func ailingScenes() (scenes []scene) {
	for _, a := range ailments {
		r := row{"ailing-" + a.name, "a client of a healthy follower, while the leader " + a.help, a.measure}
		scenes = append(scenes, scene{rows: []row{r}, trio: true, extra: true, once: true, site: a.site})
	}
	return scenes
}

func (a ailment) measure(ctx context.Context, r *runner, g *group) (values, error) {
	if err := sleep.For(ctx, r.options.warmup); err != nil {
		return nil, err
	}
	leader, err := g.leader(ctx)
	if err != nil {
		return nil, err
	}
	client, rest := g.splitFollower(leader)
	other := rest[0]
	if other == leader {
		other = rest[1]
	}
	before, err := other.status(ctx)
	if err != nil {
		return nil, err
	}
	heal, err := a.inject(leader, client, other)
	if err != nil {
		return nil, err
	}
	early, measured, err := loadInPhases(ctx, client)
	after, statusErr := other.status(ctx)
	if healErr := heal(); healErr != nil {
		err = errors.Join(err, fmt.Errorf("verify and end the fault: %w", healErr))
	}
	if err := errors.Join(err, statusErr); err != nil {
		return nil, err
	}
	if first := cmp.Or(early.puts.first, early.gets.first, measured.puts.first, measured.gets.first); first != nil {
		r.note("first error: %v", first)
	}
	v := values{metricFailedInGrace: float64(early.puts.failed + early.gets.failed), metricElections: float64(after.RaftTerm - before.RaftTerm)}
	measured.addTo(v)
	return v, nil
}

// loadInPhases starts requests for ailingGrace, and then for ailingTime. The second phase does not wait for the requests of the first.
func loadInPhases(ctx context.Context, n *node) (early, measured endpointResult, err error) {
	phase := func(d time.Duration) (endpointResult, error) {
		return loadEndpoint(ctx, n.remote, paced{50, 256}, func() error { return sleep.For(ctx, d) })
	}
	var first sync.WaitGroup
	var earlyErr error
	first.Go(func() { early, earlyErr = phase(ailingGrace) })
	if err = sleep.For(ctx, ailingGrace); err == nil {
		measured, err = phase(ailingTime)
	}
	first.Wait()
	return early, measured, errors.Join(earlyErr, err)
}
