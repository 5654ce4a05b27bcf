package cache

import (
	"context"
	"errors"
	"fmt"
	"io"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/client"
	"quoin.dev/client/pages"
	"quoin.dev/pkg/sleep"
)

var errRestored = errors.New("the cluster was replaced, or restored to an earlier revision")

// load reads all keys at one revision.
func (c *Cache) load() error {
	ctx, cancel := context.WithCancel(c.ctx)
	defer cancel()
	s := newState()
	keys := pages.New(c.client.Get, c.prefix, 0)
	for {
		page, err := keys.Next(ctx)
		if err == io.EOF {
			break
		}
		if err != nil {
			return c.drop(fmt.Errorf("load the keys: %w", err))
		}
		s.header, s.revision = page.Header, keys.Revision()
		for _, kv := range page.Kvs {
			s.put(deepCopy(kv))
		}
		if err := c.checkSize(s); err != nil {
			return c.drop(err)
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.history.restart(s.revision)
	c.setState(s, nil)
	return nil
}

func (c *Cache) checkSize(s *state) error {
	if s.bytes > c.maxBytes {
		return fmt.Errorf("the keys exceed the WithMaxBytes limit of %d bytes", c.maxBytes)
	}
	return nil
}

// drop discards the copy and returns reason. Watchers resume on the cluster after the last revision they received.
func (c *Cache) drop(reason error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s := c.state.Load(); s != nil {
		c.watchers.endAll(func(w *watcher) { w.fallBack(s.revision + 1) })
	}
	c.setState(nil, reason)
	return reason
}

// dropAfterRestore discards the copy because the cluster is behind it. Watchers cannot resume, since the events they saw may have
// been rolled back.
func (c *Cache) dropAfterRestore(now int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.watchers.endAll(func(w *watcher) { w.compacted = now })
	c.setState(nil, errRestored)
	if c.cancelWatch != nil {
		c.cancelWatch()
	}
}

// follow applies the upstream watch's responses until it ends. The client resumes it by revision if a connection breaks.
func (c *Cache) follow() error {
	for {
		err := c.followOnce()
		// If the member has no leader, resume the watch on another member instead of reloading.
		if s := c.state.Load(); s == nil || !errors.Is(err, errNoLeader) {
			return err
		}
		if err := sleep.For(c.ctx, minBackoff); err != nil {
			return err
		}
	}
}

func (c *Cache) followOnce() error {
	ctx, cancel := context.WithCancel(c.ctx)
	defer cancel()
	c.mu.Lock()
	s := c.state.Load()
	c.cancelWatch = cancel
	c.mu.Unlock()
	if s == nil {
		return errRestored
	}
	for r := range c.client.Watch(ctx, c.prefix, client.WithPrefix(), client.WithRev(s.revision+1), client.WithProgressNotify(), client.WithFragment()) {
		if err := r.Err(); err != nil {
			if errors.Is(err, errNoLeader) {
				return err
			}
			return c.drop(fmt.Errorf("watch the keys: %w", err))
		}
		if err := c.apply(r.Header, r.Events); err != nil {
			return c.drop(err)
		}
	}
	return errRestored // or c.ctx is done
}

// apply applies the events of one or more whole revisions, or a progress notification.
func (c *Cache) apply(header *pb.ResponseHeader, events []*client.Event) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	before := c.state.Load()
	if before == nil {
		return errRestored
	}
	if len(events) == 0 {
		if header.Revision >= before.revision {
			s := *before
			s.revision, s.header = header.Revision, header
			c.setState(&s, nil)
			c.watchers.progress(s.revision)
		}
		return nil
	}
	s := before.next(header, events[len(events)-1].Kv.ModRevision)
	for _, e := range events {
		ch := change{kind: e.Type, kv: deepCopy(e.Kv)}
		if e.Type == client.EventTypePut {
			ch.previous = s.put(ch.kv)
		} else {
			ch.previous = s.remove(ch.kv.Key)
		}
		c.history.add(ch, c.maxEvents)
		c.watchers.dispatch(ch, c.maxEvents)
	}
	c.watchers.wake()
	c.setState(s, nil)
	return c.checkSize(s)
}
