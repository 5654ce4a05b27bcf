package usage

import (
	"context"
	"sync"
	"time"

	"quoin.dev/api/usagepb"
)

const (
	// A result is reused for minSpaceAge, or for spaceAgeFactor times as long as its scan took. Scans thus use at most 2% of a CPU.
	minSpaceAge    = 5 * time.Second
	spaceAgeFactor = 50
	spaceTimeout   = time.Minute
)

// SpaceCache shares scans of the key space between callers. The zero value is ready to use.
type SpaceCache struct {
	mu     sync.Mutex // guards latest
	latest *spaceScan
}

type spaceScan struct {
	done chan struct{} // closed when the other fields are set

	response *usagepb.SpaceResponse
	err      error
	finished time.Time
	took     time.Duration
}

// Get returns a recent result of scan. At most one scan runs at a time. It continues when ctx is done, so that a caller with a short
// timeout succeeds on a later attempt. Callers share the response's messages and must not change them.
func (c *SpaceCache) Get(ctx context.Context, scan func(context.Context) (*usagepb.SpaceResponse, error)) (*usagepb.SpaceResponse, error) {
	c.mu.Lock()
	if c.latest == nil || c.latest.expired() {
		c.latest = &spaceScan{done: make(chan struct{})}
		go c.latest.run(scan)
	}
	s := c.latest
	c.mu.Unlock()
	select {
	case <-s.done:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if s.err != nil {
		return nil, s.err
	}
	r := s.response
	return &usagepb.SpaceResponse{Header: r.Header, AgeSeconds: time.Since(s.finished).Seconds(), Total: r.Total, Largest: r.Largest}, nil
}

func (s *spaceScan) run(scan func(context.Context) (*usagepb.SpaceResponse, error)) {
	defer close(s.done)
	ctx, cancel := context.WithTimeout(context.Background(), spaceTimeout)
	defer cancel()
	started := time.Now()
	s.response, s.err = scan(ctx)
	s.finished, s.took = time.Now(), time.Since(started)
}

func (s *spaceScan) expired() bool {
	select {
	case <-s.done:
		return s.err != nil || time.Since(s.finished) >= max(minSpaceAge, spaceAgeFactor*s.took)
	default:
		return false
	}
}
