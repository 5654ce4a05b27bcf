package load

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"
)

// watchConn is a Client with some streams of watchers. Each watcher has a goroutine, as it has in an application.
type watchConn struct {
	all       *watchers
	client    Client
	cancel    context.CancelFunc
	receivers []Receiver

	mu sync.Mutex // guards tally
	tally
}

// watch returns once all watchers are created.
func (r *run) watch(ctx context.Context, dial Dialer) (*watchers, error) {
	ws := newWatchers(r)
	for i := range ws.spec.Conns {
		client, err := connect(ctx, dial, r.spec.Address, r.spec.Access)
		if err == nil {
			c := &watchConn{all: ws, client: client, tally: tally{hist: newHistogram()}}
			ws.conns = append(ws.conns, c)
			err = c.create(ctx, i)
		}
		if err != nil {
			ws.close()
			return nil, fmt.Errorf("watchers: %w", err)
		}
	}
	return ws, nil
}

// create opens the watchers of the i-th connection.
func (c *watchConn) create(ctx context.Context, i int) error {
	ctx, c.cancel = context.WithCancel(ctx)
	defer time.AfterFunc(createdTimeout, c.cancel).Stop()
	spec := c.all.spec
	firstStream, lastStream := part(spec.Streams, spec.Conns, i)
	for s := firstStream; s < lastStream; s++ {
		stream := c.client.NewStream()
		from, to := part(spec.Watchers, spec.Streams, s)
		for w := from; w < to; w++ {
			key, end, err := c.all.interval(w)
			if err != nil {
				return err
			}
			receive, err := stream.Watch(ctx, string(key), string(end), spec.Start)
			if err != nil {
				return err
			}
			c.receivers = append(c.receivers, receive)
		}
	}
	return nil
}

func (c *watchConn) hangUp() {
	c.cancel()
	_ = c.client.Close() // the result does not depend on it
}

// listen counts events until hangUp. If it fails earlier, it stops the run and leaves the error in its tally.
func (c *watchConn) listen() {
	var wg sync.WaitGroup
	for _, receive := range c.receivers {
		wg.Go(func() {
			err := c.follow(receive)
			select {
			case <-c.all.over:
			default:
				c.mu.Lock()
				defer c.mu.Unlock()
				c.err = cmp.Or(c.err, err)
				c.all.run.stopped.Store(true)
			}
		})
	}
	wg.Wait()
}

// follow counts the events of one watcher until it fails.
func (c *watchConn) follow(receive Receiver) (err error) {
	var values [][]byte
	for {
		if values, err = receive(values[:0]); err != nil {
			return err
		}
		now, deletes := time.Since(c.all.run.epoch), 0
		c.mu.Lock()
		for _, v := range values {
			if len(v) == 0 {
				deletes++
			}
			c.arrived(c.all.run, now, v)
		}
		c.mu.Unlock()
		c.all.count(now, len(values), deletes)
	}
}
