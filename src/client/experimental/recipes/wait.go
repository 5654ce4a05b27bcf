package recipe

import (
	"context"
	"errors"

	"quoin.dev/api/mvccpb"
	"quoin.dev/api/rpctypes"

	"quoin.dev/client"
)

var (
	// ErrWaitMismatch is returned by WaitEvents and WaitPrefixEvents when there is no event to wait for.
	ErrWaitMismatch = errors.New("unexpected wait result")
	// ErrNoWatcher is returned when a watch ends without a reason.
	ErrNoWatcher = errors.New("no watcher channel")
)

// WaitEvents waits for events of the given types on a key, in order, and returns the last. It ignores other events in between. It
// starts at revision rev (0 = now) and fails with rpctypes.ErrCompacted if that is compacted.
func WaitEvents(c *client.Client, key string, rev int64, evs []mvccpb.Event_EventType) (*client.Event, error) {
	return waitEvents(c, key, evs, client.WithRev(rev))
}

// WaitPrefixEvents is WaitEvents for all keys that begin with prefix together.
func WaitPrefixEvents(c *client.Client, prefix string, rev int64, evs []mvccpb.Event_EventType) (*client.Event, error) {
	return waitEvents(c, prefix, evs, client.WithRev(rev), client.WithPrefix())
}

func waitEvents(c *client.Client, key string, types []mvccpb.Event_EventType, opts ...client.OpOption) (last *client.Event, err error) {
	if len(types) == 0 {
		return nil, ErrWaitMismatch
	}
	err = watch(c.Ctx(), c, key, opts, func(e *client.Event) bool {
		if e.Type == types[0] {
			last, types = e, types[1:]
		}
		return len(types) == 0
	})
	if err != nil {
		return nil, err
	}
	return last, nil
}

// watch goes through the events of a watch until last returns true for one.
func watch(ctx context.Context, c *client.Client, key string, opts []client.OpOption, last func(*client.Event) bool) error {
	inner, cancel := context.WithCancel(ctx)
	defer cancel()
	for r := range c.Watch(inner, key, opts...) {
		if err := r.Err(); err != nil {
			return err
		}
		for _, e := range r.Events {
			if last(e) {
				return nil
			}
		}
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	return ErrNoWatcher
}

// waitUntil calls check once, and again after each event of a watch on key with opts, until check reports done. check also
// returns the revision it read at.
func waitUntil(ctx context.Context, c *client.Client, check func() (done bool, revision int64, err error), key string, opts ...client.OpOption) error {
	for {
		done, revision, err := check()
		if done || err != nil {
			return err
		}
		from := append([]client.OpOption{client.WithRev(revision + 1)}, opts...)
		err = watch(client.WithRequireLeader(ctx), c, key, from, func(*client.Event) bool { return true })
		// If the revision is compacted or the member has no leader, read again to see what the watch missed.
		if err != nil && err != rpctypes.ErrCompacted && err != rpctypes.ErrNoLeader {
			return err
		}
	}
}
