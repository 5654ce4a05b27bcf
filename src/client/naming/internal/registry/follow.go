package registry

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"go.uber.org/zap"

	"quoin.dev/api/rpctypes"
	"quoin.dev/pkg/sleep"

	"quoin.dev/client"
)

const (
	// listTimeout bounds a read of the keys, so that the reason of an outage is reported while it lasts.
	listTimeout = 5 * time.Second

	// The retry backoff doubles from minBackoff to maxBackoff.
	minBackoff = 100 * time.Millisecond
	maxBackoff = 10 * time.Second
)

// Change is a change to one key.
type Change struct {
	Key string
	// Gone is set if the key was deleted or its value is no longer a valid endpoint.
	Gone bool
	// Record is what is registered now, empty when Gone is set.
	Record Record
}

// Follower tracks the keys with a prefix. It is not safe for concurrent use.
type Follower struct {
	c      *client.Client
	prefix string

	known map[string]string // keys and values after all changes returned so far
	next  int64             // revision of the first event to come; 0 = the keys have to be read first
}

// NewFollower returns a Follower that has seen nothing yet.
func NewFollower(c *client.Client, prefix string) *Follower { return &Follower{c: c, prefix: prefix} }

// List reads the keys, and returns how they differ from what was returned before.
func (f *Follower) List(ctx context.Context) ([]Change, error) {
	opts := []client.OpOption{client.WithPrefix()}
	if f.known == nil {
		// The first read can be serializable, since the watch catches up from its revision. On later reads, a lagging member
		// could bring back deleted endpoints.
		opts = append(opts, client.WithSerializable())
	}
	resp, err := f.c.Get(ctx, f.prefix, opts...)
	if err != nil {
		return nil, err
	}
	var changes []Change
	before := f.known
	f.known = make(map[string]string, len(resp.Kvs))
	for _, kv := range resp.Kvs {
		key, value := string(kv.Key), string(kv.Value)
		if old, ok := before[key]; ok && old == value {
			f.known[key] = value
		} else if r, ok := f.decode(key, kv.Value); ok {
			f.known[key] = value
			changes = append(changes, Change{Key: key, Record: r})
		}
	}
	for key := range before {
		if _, ok := f.known[key]; !ok {
			changes = append(changes, Change{Key: key, Gone: true})
		}
	}
	f.next = resp.Header.Revision + 1
	return changes, nil
}

// Follow calls notify with the changes since List. If List was not called, it first passes all endpoints, even if there are none.
// It passes every error to failed and retries, until the context is done or the client is closed.
func (f *Follower) Follow(ctx context.Context, notify func([]Change), failed func(error)) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(f.c.Ctx(), cancel)()
	for wait := minBackoff; ; wait = min(2*wait, maxBackoff) {
		read, err := f.listAndWatch(ctx, notify)
		if ctx.Err() != nil {
			return
		}
		if err != rpctypes.ErrCompacted {
			failed(err)
		}
		if read {
			wait = minBackoff
		}
		// Add jitter, since many clients lose a member at the same time.
		if sleep.For(ctx, wait/2+rand.N(wait)) != nil {
			return
		}
	}
}

// listAndWatch follows the keys until it fails, and reports whether they could be read.
func (f *Follower) listAndWatch(ctx context.Context, notify func([]Change)) (read bool, err error) {
	if f.next == 0 {
		inner, cancel := client.WithStallTimeout(ctx, listTimeout)
		defer cancel()
		changes, err := f.List(inner)
		if err != nil {
			return false, err
		}
		notify(changes)
	}
	from := f.next
	f.next = 0 // list again after the watch ends, to find what it missed
	return true, f.watch(ctx, from, notify)
}

var errWatchEnded = errors.New("naming: watch closed unexpectedly")

func (f *Follower) watch(ctx context.Context, from int64, notify func([]Change)) error {
	// Require a leader, since a partitioned member would stay silent and leave the endpoints stale.
	ctx, cancel := context.WithCancel(client.WithRequireLeader(ctx))
	defer cancel()
	for r := range f.c.Watch(ctx, f.prefix, client.WithPrefix(), client.WithRev(from)) {
		if err := r.Err(); err != nil {
			return err
		}
		if changes := f.changes(r.Events); len(changes) > 0 {
			notify(changes)
		}
	}
	return errWatchEnded
}

func (f *Follower) changes(events []*client.Event) (changes []Change) {
	for _, e := range events {
		key := string(e.Kv.Key)
		if e.Type == client.EventTypePut {
			if r, ok := f.decode(key, e.Kv.Value); ok {
				f.known[key] = string(e.Kv.Value)
				changes = append(changes, Change{Key: key, Record: r})
				continue
			}
		}
		if _, ok := f.known[key]; ok {
			delete(f.known, key)
			changes = append(changes, Change{Key: key, Gone: true})
		}
	}
	return changes
}

func (f *Follower) decode(key string, value []byte) (Record, bool) {
	r, err := Decode(value)
	if err != nil {
		f.c.GetLogger().Warn("ignored a key whose value is not a valid endpoint", zap.String("key", key), zap.Error(err))
	}
	return r, err == nil
}
