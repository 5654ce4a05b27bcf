package base

import (
	"context"
	"net/http/httptrace"
	"sync"
	"time"
)

// This file adapts the timeouts of calls between members to their distance and to slow DNS.

const (
	defaultElection = time.Second
	// lookupTimeout bounds one DNS lookup. A resolver usually waits 5 s for a name server before it tries the next.
	lookupTimeout = 10 * time.Second
)

// ScaleTimeout converts a timeout that suits the default election timeout to the configured one, which operators raise in proportion to the
// round trip between members. It never shortens d.
func ScaleTimeout(d, election time.Duration) time.Duration {
	return max(d, time.Duration(float64(d)*(float64(election)/float64(defaultElection))))
}

// AfterLookup is like context.WithTimeout, for one dial or HTTP request, but a DNS lookup does not use up d. The lookup may take
// Lookup, and then d starts again. The lookup's duration is added, because the peer may need one too, to verify a certificate.
//
// Unlike that of other contexts, the deadline therefore moves. A net.Dialer reads it after the lookup, to divide it among the addresses.
func AfterLookup(parent context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	start := time.Now()
	c := &movable{Context: parent, done: make(chan struct{}), deadline: start.Add(d)}
	c.timer = time.AfterFunc(d, func() { c.end(context.DeadlineExceeded) })
	unhook := context.AfterFunc(parent, func() { c.end(parent.Err()) })
	trace := &httptrace.ClientTrace{
		DNSStart: func(httptrace.DNSStartInfo) { c.move(max(d, lookupTimeout)) },
		DNSDone:  func(httptrace.DNSDoneInfo) { c.move(d + time.Since(start)) },
	}
	return httptrace.WithClientTrace(c, trace), func() {
		unhook()
		c.end(context.Canceled)
		c.timer.Stop()
	}
}

// movable is a context whose deadline can change until it has ended.
type movable struct {
	context.Context
	done  chan struct{}
	timer *time.Timer

	mu       sync.Mutex // guards the fields below
	deadline time.Time
	err      error
}

func (c *movable) move(left time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err == nil {
		c.deadline = time.Now().Add(left)
		c.timer.Reset(left)
	}
}

func (c *movable) end(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err == nil {
		c.err = err
		close(c.done)
	}
}

func (c *movable) Done() <-chan struct{} { return c.done }

func (c *movable) Err() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.err
}

func (c *movable) Deadline() (time.Time, bool) {
	outer, ok := c.Context.Deadline()
	c.mu.Lock()
	defer c.mu.Unlock()
	if ok && outer.Before(c.deadline) {
		return outer, true
	}
	return c.deadline, true
}
