package tcp

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// halfClosedTimeout is the idle timeout of a half-closed connection. A fully open one may idle forever, as a watch without
	// events does; keep-alive probes detect a dead peer.
	halfClosedTimeout = time.Minute
	// drainIdleTimeout is the idle timeout during shutdown. A connection that idles this long is taken to have no request in
	// flight.
	drainIdleTimeout = 500 * time.Millisecond
	// wakeups is how often each direction wakes per idle timeout, so that it notices traffic in the other direction.
	wakeups = 4
)

// errTunnelTimeout ends a direction when the idle timeout or the drain deadline has passed.
var errTunnelTimeout = errors.New("connection timed out")

// limit holds the timeouts of a tunnel.
type limit struct {
	idle time.Duration // longest time without a byte in either direction
	end  time.Time     // hard deadline; zero means none
}

// tunnel copies between a client and a member.
//
// On Linux, io.Copy between TCP connections splices in the kernel and returns only when the stream ends. Limits are therefore
// read deadlines. While a limit is set, both directions wake periodically, record any traffic, and continue unless the whole
// tunnel was idle.
type tunnel struct {
	client, member         *net.TCPConn
	clientHead, memberHead head // not forwarded yet
	drainTimeout           time.Duration

	mu         sync.Mutex   // guards limit
	limit      *limit       // nil: none
	lastActive atomic.Int64 // when either direction last noticed traffic, in Unix nanoseconds; valid only under a limit
}

// run returns when both directions have ended. After ctx ends, it closes the tunnel as soon as no request is in flight.
func (t *tunnel) run(ctx context.Context) {
	stop := context.AfterFunc(ctx, func() {
		end := time.Now().Add(t.drainTimeout)
		// A client that does not read would block the copy, which checks limits only between reads.
		_, _ = t.client.SetWriteDeadline(end), t.member.SetWriteDeadline(end)
		t.restrict(&limit{drainIdleTimeout, end})
	})
	defer stop()
	var back sync.WaitGroup
	back.Go(func() { t.copy(t.client, t.member, t.memberHead) })
	t.copy(t.member, t.client, t.clientHead)
	back.Wait()
}

// restrict sets a limit, unless a shorter one is in force.
func (t *tunnel) restrict(l *limit) {
	t.mu.Lock()
	if t.limit != nil && t.limit.idle <= l.idle {
		t.mu.Unlock()
		return
	}
	t.limit = l
	t.mu.Unlock()
	t.lastActive.Store(time.Now().UnixNano())
	l.wake(t.client)
	l.wake(t.member)
}

// wake sets the read deadline to the next idle check.
func (l *limit) wake(conn *net.TCPConn) { _ = conn.SetReadDeadline(time.Now().Add(l.idle / wakeups)) }

// copy forwards one side's data and its EOF. After an error it resets both sides, so that neither mistakes truncated data for
// complete.
func (t *tunnel) copy(to, from *net.TCPConn, first head) {
	err := first.forward(to)
	if err == nil {
		err = t.pass(to, from)
	}
	if err == nil {
		err = to.CloseWrite()
	}
	if err == nil {
		t.restrict(&limit{idle: halfClosedTimeout})
		return
	}
	for _, conn := range []*net.TCPConn{t.client, t.member} {
		if !errors.Is(err, errTunnelTimeout) {
			_ = conn.SetLinger(0)
		}
		_ = conn.Close()
	}
}

func (t *tunnel) pass(to, from *net.TCPConn) error {
	for {
		n, err := io.Copy(to, from)
		t.mu.Lock()
		l := t.limit
		t.mu.Unlock()
		if l == nil || !errors.Is(err, os.ErrDeadlineExceeded) {
			return err
		}
		now := time.Now()
		if n > 0 {
			t.lastActive.Store(now.UnixNano())
		}
		quiet := now.Sub(time.Unix(0, t.lastActive.Load()))
		if quiet >= l.idle || !l.end.IsZero() && now.After(l.end) {
			return errTunnelTimeout
		}
		l.wake(from)
	}
}
