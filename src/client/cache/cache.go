package cache

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc/metadata"

	"quoin.dev/client"
	"quoin.dev/pkg/sleep"
)

// Defaults of the options.
const (
	defaultMaxBytes = 1 << 30
	defaultHistory  = 8192 // events
)

// Option configures a setting of a Cache.
type Option func(*Cache)

// WithMaxBytes limits the size of the copy, 1 GiB by default. The size counts keys, values and 200 bytes per key. A larger prefix
// is not cached: reads and watches go to the cluster, and the cache checks every minute whether the prefix fits.
func WithMaxBytes(n int64) Option { return func(c *Cache) { c.maxBytes = n } }

// WithHistoryWindowSize sets how many events the cache keeps for watches that start at a past revision, and how many it queues
// for a slow watcher. The default is 8192. Both are also limited to 32 MiB.
func WithHistoryWindowSize(events int) Option { return func(c *Cache) { c.maxEvents = events } }

// Cache is a copy of the keys of one prefix. It is safe for concurrent use.
type Cache struct {
	client      *client.Client
	prefix, end string // the cached key range
	maxBytes    int64
	maxEvents   int

	// ctx is canceled by Close. Its metadata gives the cache its own watch stream, so that the client's other watches do not see
	// the progress notifications that the cache requests.
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup

	// state is the copy; nil while there is none. It is replaced under mu only.
	state atomic.Pointer[state]

	queries revisionQueries

	mu          sync.Mutex // guards the fields below; never held while blocking
	closed      bool
	failure     error         // why there is no copy
	changed     chan struct{} // closed when state or failure changes; nil when nobody waits
	cancelWatch func()        // cancels the upstream watch
	history     history
	watchers    watchers
}

// streams numbers the caches of a process.
var streams atomic.Int64

// New returns a Cache of the keys with the prefix; "" = all keys. It loads them in the background and forwards requests to the
// cluster until then; see WaitReady. The client must stay open until the cache is closed.
func New(c *client.Client, prefix string, opts ...Option) (*Cache, error) {
	cache := &Cache{client: c, prefix: prefix, end: client.GetPrefixRangeEnd(prefix), maxBytes: defaultMaxBytes, maxEvents: defaultHistory}
	for _, o := range opts {
		o(cache)
	}
	if cache.maxBytes <= 0 || cache.maxEvents <= 0 {
		return nil, fmt.Errorf("cache: the limits must be positive: %d bytes, %d events", cache.maxBytes, cache.maxEvents)
	}
	ctx := metadata.AppendToOutgoingContext(client.WithRequireLeader(c.Ctx()), "quoin-cache", strconv.FormatInt(streams.Add(1), 10))
	cache.ctx, cache.cancel = context.WithCancel(ctx)
	cache.queries.init()
	cache.running.Go(cache.syncLoop)
	cache.running.Go(cache.queryLoop)
	cache.running.Go(cache.requestProgress)
	return cache, nil
}

// Close ends the cache and its watches.
func (c *Cache) Close() error {
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	c.cancel()
	c.running.Wait()
	return nil
}

// Ready reports whether the copy is loaded.
func (c *Cache) Ready() bool { return c.state.Load() != nil }

// WaitReady waits until the copy is loaded. If the context is done first, the error includes why it is not.
func (c *Cache) WaitReady(ctx context.Context) error {
	for {
		changed := c.changeNotify()
		if c.Ready() {
			return nil
		}
		select {
		case <-changed:
		case <-c.ctx.Done():
			return errors.New("cache: closed")
		case <-ctx.Done():
			c.mu.Lock()
			defer c.mu.Unlock()
			return errors.Join(ctx.Err(), c.failure)
		}
	}
}

// changeNotify returns a channel that is closed when state or failure next changes. Call it before reading them, so that no
// change is missed.
func (c *Cache) changeNotify() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.changed == nil {
		c.changed = make(chan struct{})
	}
	return c.changed
}

// setState publishes a new state and wakes the waiters. The caller must hold mu.
func (c *Cache) setState(s *state, failure error) {
	c.state.Store(s)
	c.failure = failure
	if c.changed != nil {
		close(c.changed)
		c.changed = nil
	}
}

// Backoff between attempts to load the copy.
const (
	minBackoff = 50 * time.Millisecond
	maxBackoff = time.Minute
)

// syncLoop keeps the copy up to date until Close.
func (c *Cache) syncLoop() {
	pause := minBackoff
	for c.ctx.Err() == nil {
		err := c.load()
		if err == nil {
			pause = minBackoff
			err = c.follow()
		}
		if c.ctx.Err() != nil {
			return
		}
		c.client.GetLogger().Warn("cache is out of sync; forwarding all requests to the cluster", zap.String("prefix", c.prefix), zap.Error(err), zap.Duration("next-attempt-in", pause))
		_ = sleep.For(c.ctx, pause) // the loop checks the context
		pause = min(2*pause, maxBackoff)
	}
}
