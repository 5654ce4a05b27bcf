package reads

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/metadata"

	pb "quoin.dev/api/etcdserverpb"
)

const (
	// catchUpTimeout is how long a read waits for a copy before it falls back to the cluster.
	catchUpTimeout = 100 * time.Millisecond
	// progressInterval is the time between progress requests while readers wait. A member ignores them while it has events to
	// send.
	progressInterval = 10 * time.Millisecond
	// idleTimeout ends a copy that nobody reads.
	idleTimeout = time.Minute
)

// rangeKey identifies a range and the caller that reads it.
type rangeKey struct {
	token    string
	leader   bool
	key, end string
}

// rangeCopy is a cached range. A watch with its readers' credentials keeps it up to date. It ends on the first error: reads then
// go to the cluster, and start a new copy if they are frequent.
type rangeCopy struct {
	ctx          context.Context
	cancel       context.CancelFunc
	wantProgress chan struct{} // signaled to trigger a progress request

	// confirmed is the time of the last permission check with the cluster, in Unix nanoseconds. It is set only once the copy has
	// reached the cluster's revision of that time.
	confirmed atomic.Int64
	read      atomic.Bool // since the last idle check

	current atomic.Pointer[state] // nil until it is loaded

	mu      sync.Mutex
	changed chan struct{} // closed when the state is replaced
}

func newRangeCopy(ctx context.Context, md metadata.MD) *rangeCopy {
	c := &rangeCopy{wantProgress: make(chan struct{}, 1), changed: make(chan struct{})}
	c.ctx, c.cancel = context.WithCancel(metadata.NewOutgoingContext(ctx, md))
	return c
}

// follow loads the range and keeps it up to date until the copy ends. It reports each new size to resized, which cancels the copy
// if it is too large.
func (c *rangeCopy) follow(kv pb.KVClient, watch pb.WatchClient, k rangeKey, resized func(bytes int)) error {
	defer c.cancel()
	begun := time.Now()
	all, err := kv.Range(c.ctx, &pb.RangeRequest{Key: []byte(k.key), RangeEnd: []byte(k.end)})
	if err != nil {
		return err
	}
	stream, err := watch.Watch(c.ctx)
	if err != nil {
		return err
	}
	// A member reports no progress for a watch of a future revision, so start at the revision that was read.
	create := &pb.WatchCreateRequest{Key: []byte(k.key), RangeEnd: []byte(k.end), StartRevision: max(all.Header.Revision, 1)}
	if err := stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}}); err != nil {
		return err
	}
	if r, err := stream.Recv(); err != nil || r.Canceled {
		return errors.Join(err, errors.New(r.GetCancelReason()))
	}
	s := newState(all)
	resized(s.bytes)
	c.set(s)
	c.confirmed.Store(begun.UnixNano())
	go c.requestProgress(stream)
	for {
		r, err := stream.Recv()
		switch {
		case err != nil:
			return err
		case r.Canceled:
			return fmt.Errorf("the watch was canceled: %s", r.CancelReason)
		case len(r.Events) > 0:
			s = s.apply(r.Header, r.Events)
			resized(s.bytes)
		case r.Header.Revision > s.header.Revision:
			s = s.withHeader(r.Header)
		}
		c.set(s)
	}
}

// requestProgress sends progress requests for waiting readers, and cancels the copy when it is idle.
func (c *rangeCopy) requestProgress(stream pb.Watch_WatchClient) {
	idle := time.NewTicker(idleTimeout)
	defer idle.Stop()
	request := &pb.WatchRequest{RequestUnion: &pb.WatchRequest_ProgressRequest{ProgressRequest: &pb.WatchProgressRequest{}}}
	for {
		select {
		case <-c.wantProgress:
			if stream.Send(request) != nil {
				return // Recv reports the error
			}
		case <-idle.C:
			if !c.read.Swap(false) {
				c.cancel()
			}
		case <-c.ctx.Done():
			return
		}
	}
}

func (c *rangeCopy) set(s *state) {
	c.current.Store(s)
	c.mu.Lock()
	defer c.mu.Unlock()
	close(c.changed)
	c.changed = make(chan struct{})
}

// waitForRevision returns the range at the given revision or later, or nil on timeout.
func (c *rangeCopy) waitForRevision(ctx context.Context, revision int64) *state {
	if s := c.current.Load(); s != nil && s.header.Revision >= revision {
		return s
	}
	timeout := time.NewTimer(catchUpTimeout)
	defer timeout.Stop()
	again := time.NewTicker(progressInterval)
	defer again.Stop()
	for {
		c.mu.Lock()
		changed := c.changed
		c.mu.Unlock()
		if s := c.current.Load(); s != nil && s.header.Revision >= revision {
			return s
		}
		select {
		case c.wantProgress <- struct{}{}:
		default:
		}
		select {
		case <-changed:
		case <-again.C:
		case <-timeout.C:
			return nil
		case <-c.ctx.Done():
			return nil
		case <-ctx.Done():
			return nil
		}
	}
}
