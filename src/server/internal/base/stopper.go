// Package base holds what every component of a member may use: its shutdown, its applied index, and the timeouts of its calls.
package base

import (
	"context"
	"sync"
	"time"

	"quoin.dev/server/errs"
)

// Stopper tracks the goroutines of one member.
type Stopper struct {
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup
}

// NewStopper returns a Stopper that has not been stopped.
func NewStopper() *Stopper {
	s := new(Stopper)
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s
}

// Go runs f in a goroutine. f must return soon after Done is closed.
func (s *Stopper) Go(f func()) { s.running.Go(f) }

// Context is canceled by Stop.
func (s *Stopper) Context() context.Context { return s.ctx }

// Done is closed by Stop.
func (s *Stopper) Done() <-chan struct{} { return s.ctx.Done() }

// Sleep waits for d. It returns false if Stop is called first.
func (s *Stopper) Sleep(d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-s.Done():
		return false
	}
}

// Await waits until event is closed. Errors: that of ctx, errs.ErrStopped.
func (s *Stopper) Await(ctx context.Context, event <-chan struct{}) error {
	select {
	case <-event:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-s.Done():
		return errs.ErrStopped
	}
}

// Stop tells all goroutines to return. It does not wait for them.
func (s *Stopper) Stop() { s.cancel() }

// Wait returns when all goroutines have returned.
func (s *Stopper) Wait() { s.running.Wait() }
