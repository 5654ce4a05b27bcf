package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	etcd "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"quoin.dev/quoin/tools/bench/faultload"
	"quoin.dev/quoin/tools/bench/worker"
)

const (
	faultKey      = "load"
	faultInterval = 5 * time.Millisecond
	faultTimeout  = time.Minute // for the whole load
	// streams is the number of watches, and of leases. Each has its own stream.
	streams         = 12
	leaseTTLSeconds = 10
	// A watch is silent if it lacks the event of the last put for this long.
	silence = time.Second
)

// runFault puts, gets, watches and renews leases through one client that has all endpoints.
func runFault(spec faultload.Spec, parent *worker.Parent) (*faultload.Result, error) {
	ctx, cancel := context.WithTimeout(context.Background(), faultTimeout)
	defer cancel()
	c, err := etcd.New(etcd.Config{Endpoints: append(spec.Healthy, spec.Bad), Logger: zap.NewNop()})
	if err != nil {
		return nil, err
	}
	defer c.Close()
	watches, leases, err := openStreams(ctx, c)
	if err != nil {
		return nil, err
	}
	var latest atomic.Int64 // the revision of the put that returned last
	result, err := faultload.Run(ctx, faultInterval, func(ctx context.Context, n int, measured bool) error {
		// If they alternated, the bad member would get only gets, because each retry shifts the client's rotation.
		if rand.N(2) == 0 {
			_, err := c.Get(ctx, faultKey)
			return err
		}
		r, err := c.Put(ctx, faultKey, fmt.Sprint(n))
		if err == nil && measured {
			latest.Store(r.Header.Revision)
		}
		return err
	}, parent.Request)
	if err != nil {
		return nil, err
	}
	time.Sleep(silence)
	for _, w := range watches {
		if w.revision.Load() < latest.Load() {
			result.SilentWatches++
		}
	}
	result.LostLeases, err = countLost(ctx, spec.Healthy, leases)
	return result, err
}

// openStreams gives each member the same share of the streams. Every other watch requires a leader.
func openStreams(ctx context.Context, c *etcd.Client) ([]*watch, []*lease, error) {
	// The client takes turns only among the members to which it has connected.
	share := map[uint64]int{}
	for len(share) < len(c.Endpoints()) {
		r, err := c.Get(ctx, faultKey)
		if err != nil {
			return nil, nil, err
		}
		share[r.Header.MemberId] = 0
	}
	var watches []*watch
	for i := range streams {
		w := new(watch)
		member, err := w.open(ctx, etcd.NewWatcher(c), i%2 == 0)
		if err != nil {
			return nil, nil, err
		}
		watches = append(watches, w)
		share[member]++
	}
	var leases []*lease
	for range streams {
		l := new(lease)
		member, err := l.open(ctx, etcd.NewLease(c))
		if err != nil {
			return nil, nil, err
		}
		leases = append(leases, l)
		share[member]++
	}
	for _, n := range share {
		if n*len(share) != 2*streams {
			return nil, nil, fmt.Errorf("the streams are spread unevenly over the members: %v", share)
		}
	}
	return watches, leases, nil
}

type watch struct {
	revision atomic.Int64 // of the last event
}

// open starts the watch and returns the member that serves it.
func (w *watch) open(ctx context.Context, watcher etcd.Watcher, requireLeader bool) (member uint64, err error) {
	if requireLeader {
		ctx = etcd.WithRequireLeader(ctx)
	}
	responses := watcher.Watch(ctx, faultKey, etcd.WithCreatedNotify())
	first := <-responses
	if !first.Created || first.Err() != nil {
		return 0, errors.Join(errors.New("the watcher was not created"), first.Err())
	}
	go func() {
		// An application that requires a leader expects this error, and watches again. Any other error leaves the watch silent.
		for errors.Is(w.follow(responses), rpctypes.ErrNoLeader) && requireLeader {
			time.Sleep(silence / 10)
			responses = watcher.Watch(ctx, faultKey, etcd.WithRev(w.revision.Load()+1))
		}
	}()
	return first.Header.MemberId, nil
}

func (w *watch) follow(responses etcd.WatchChan) (err error) {
	for r := range responses {
		for _, e := range r.Events {
			w.revision.Store(e.Kv.ModRevision)
		}
		err = r.Err()
	}
	return err
}

type lease struct {
	id        etcd.LeaseID
	abandoned atomic.Bool // the client has closed the keepalive channel
}

// open grants the lease, keeps it alive, and returns the member that serves the stream.
func (l *lease) open(ctx context.Context, lessor etcd.Lease) (member uint64, err error) {
	granted, err := lessor.Grant(ctx, leaseTTLSeconds)
	if err != nil {
		return 0, err
	}
	l.id = granted.ID
	renewals, err := lessor.KeepAlive(ctx, l.id)
	if err != nil {
		return 0, err
	}
	first := <-renewals
	if first == nil {
		return 0, errors.New("a new lease was not renewed")
	}
	go func() {
		for range renewals {
		}
		l.abandoned.Store(true)
	}()
	return first.MemberId, nil
}

// countLost counts the leases that the client has abandoned, or that have expired according to the healthy members.
func countLost(ctx context.Context, healthy []string, leases []*lease) (lost int, err error) {
	c, err := etcd.New(etcd.Config{Endpoints: healthy, Logger: zap.NewNop()})
	if err != nil {
		return 0, err
	}
	defer c.Close()
	for _, l := range leases {
		if l.abandoned.Load() {
			lost++
			continue
		}
		r, err := c.TimeToLive(ctx, l.id)
		if err != nil {
			return 0, fmt.Errorf("checking a lease: %w", err)
		}
		if r.TTL < 0 {
			lost++
		}
	}
	return lost, nil
}
