// Package load writes to a store and watches it, and then verifies that no acknowledged write was lost or missed.
package load

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"sync"
	"time"

	"quoin.dev/client"
)

const (
	// A write starts every writeInterval, whether or not earlier ones have returned. A write that hangs on a crashed member therefore does
	// not hide that the others are available. At most writeTimeout/writeInterval writes are in flight.
	writeInterval = 50 * time.Millisecond
	writeTimeout  = 5 * time.Second
)

// Write is a put of a key that is never written again.
type Write struct {
	Key, Value string
	Revision   int64
	// At is when the write was acknowledged.
	At time.Time
}

// Load is a writer and a watcher.
type Load struct {
	client      *client.Client
	prefix      string
	started     time.Time
	stopWriter  context.CancelFunc
	stopWatcher context.CancelFunc
	writers     sync.WaitGroup

	mu           sync.Mutex // guards the fields below
	acknowledged []Write    // in the order of At
	failed       int
	writeErr     error // of the last failed write
	watched      []Write
	watchErr     error
}

// Start starts the load below a new prefix. It runs until Stop or Close, not until ctx is done.
func Start(ctx context.Context, c *client.Client) (*Load, error) {
	l := &Load{client: c, prefix: "/load/" + rand.Text()[:8] + "/"}
	now, err := c.Get(ctx, l.prefix)
	if err != nil {
		return nil, fmt.Errorf("read the current revision: %w", err)
	}
	var writing, watching context.Context
	writing, l.stopWriter = context.WithCancel(context.Background())
	watching, l.stopWatcher = context.WithCancel(context.Background())
	l.started = time.Now()
	go l.watch(watching, now.Header.Revision+1)
	l.writers.Go(func() { l.write(writing) })
	return l, nil
}

func (l *Load) write(ctx context.Context) {
	ticker := time.NewTicker(writeInterval)
	defer ticker.Stop()
	for sequence := 0; ; sequence++ {
		l.writers.Go(func() { l.put(fmt.Sprintf("%s%08d", l.prefix, sequence)) })
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
	}
}

func (l *Load) put(key string) {
	ctx, cancel := context.WithTimeout(context.Background(), writeTimeout)
	defer cancel()
	value := rand.Text()
	response, err := l.client.Put(ctx, key, value)
	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil {
		l.failed, l.writeErr = l.failed+1, err
		return
	}
	l.acknowledged = append(l.acknowledged, Write{Key: key, Value: value, Revision: response.Header.Revision, At: time.Now()})
}

// watch uses a single Watch call, which the client has to resume after every reconnect.
func (l *Load) watch(ctx context.Context, revision int64) {
	var err error
	for response := range l.client.Watch(ctx, l.prefix, client.WithPrefix(), client.WithRev(revision)) {
		err = response.Err()
		l.mu.Lock()
		for _, event := range response.Events {
			l.watched = append(l.watched, Write{Key: string(event.Kv.Key), Value: string(event.Kv.Value), Revision: event.Kv.ModRevision})
		}
		l.mu.Unlock()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.watchErr = fmt.Errorf("the watch was closed: %w", cmp.Or(err, context.Canceled))
}

// Acknowledged returns the writes that have succeeded, in the order of their responses.
func (l *Load) Acknowledged() []Write {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.acknowledged)
}

// Close stops the load without verifying it.
func (l *Load) Close() {
	l.stopWriter()
	l.stopWatcher()
	l.writers.Wait()
}
