package balance

import (
	"context"
	"sync"
	"sync/atomic"

	"google.golang.org/grpc/balancer"
)

// Movable is the context of a call that is safe to repeat on another member. The balancer cancels it if it abandons the call's member.
type Movable struct {
	context.Context
	cancel context.CancelFunc
	method string
	at     atomic.Pointer[callSet]
	moved  atomic.Bool
}

type movableKey struct{}

// NewMovable returns a context for one call of the method. The caller must call Close when the call has ended.
func NewMovable(ctx context.Context, method string) *Movable {
	c := &Movable{method: method}
	c.Context, c.cancel = context.WithCancel(ctx)
	return c
}

// Value implements context.Context.
func (c *Movable) Value(key any) any {
	if key == (movableKey{}) {
		return c
	}
	return c.Context.Value(key)
}

// Moved reports whether the balancer has canceled the call.
func (c *Movable) Moved() bool { return c.moved.Load() }

// Pin keeps the call on its member from now on.
func (c *Movable) Pin() {
	if s := c.at.Swap(nil); s != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.calls, c)
	}
}

// Close releases the context.
func (c *Movable) Close() {
	c.Pin()
	c.cancel()
}

// callSet holds the movable calls of one member. The zero value is empty.
type callSet struct {
	mu    sync.Mutex // guards calls; taken after memberBalancer.mu
	calls map[*Movable]struct{}
}

// recordPick adds a call if it is movable. Comparing the method excludes other calls that an interceptor makes with the same context.
func (s *callSet) recordPick(info balancer.PickInfo) {
	c, ok := info.Ctx.Value(movableKey{}).(*Movable)
	if !ok || c.method != info.FullMethodName {
		return
	}
	c.Pin() // gRPC picks again for a call that it could not send
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.calls == nil {
		s.calls = map[*Movable]struct{}{}
	}
	s.calls[c] = struct{}{}
	c.at.Store(s)
}

func (s *callSet) empty() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.calls) == 0
}

// move cancels all calls.
func (s *callSet) move() {
	s.mu.Lock()
	calls := s.calls
	s.calls = nil
	s.mu.Unlock()
	for c := range calls {
		c.moved.Store(true)
		c.cancel()
	}
}
