package client

import (
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"quoin.dev/api/rpctypes"
	"quoin.dev/client/internal/balance"
)

// reconnectingStream is a bidirectional stream that is reopened when it breaks. A reader goroutine opens it and forwards what it
// receives on a channel, so that the single owning goroutine can select on other channels too.
type reconnectingStream[Q, A any] struct {
	c       *Client
	method  string
	dial    func(context.Context, ...grpc.CallOption) (grpc.BidiStreamingClient[Q, A], error)
	running *sync.WaitGroup // tracks the reader goroutine
	// fastPath, if set, may handle a message on the reader goroutine, which is cheaper. from identifies the stream.
	fastPath func(from chan streamEvent[Q, A], msg *A) bool

	events    chan streamEvent[Q, A] // from the current stream, unbuffered
	cancel    context.CancelFunc     // cancels the current stream
	attempt   uint                   // number of consecutive streams that broke early
	opened    time.Time
	token     string         // the token that the last stream was opened with
	refreshes tokenRefreshes // reset by tokenAccepted
}

// streamEvent is a newly opened stream, a message or an error.
type streamEvent[Q, A any] struct {
	opened grpc.BidiStreamingClient[Q, A]
	token  string // set together with opened
	msg    *A
	err    error // the stream has ended
}

// backoffResetAfter is how long a stream must last to reset the backoff. It exceeds the longest backoff.
const backoffResetAfter = 2 * time.Second

// open cancels the current stream, if any, and opens a new one.
func (l *reconnectingStream[Q, A]) open(ctx context.Context) {
	l.close()
	ctx, l.cancel = context.WithCancel(ctx)
	events := make(chan streamEvent[Q, A])
	offered, _ := offerRedirect(ctx, l.c.otherEndpoints()+1, l.attempt)
	l.events, l.opened = events, time.Now()
	attempt, refreshes, token := l.attempt, l.refreshes, l.token
	l.running.Go(func() {
		l.read(offered, events, func() error {
			switch {
			case attempt > 0 && !l.c.waitBackoff(ctx, attempt-1):
				return ctx.Err()
			case refreshes > 0:
				return l.c.refreshToken(ctx, token)
			}
			return nil
		})
	})
}

// close cancels the current stream and drops its pending events.
func (l *reconnectingStream[Q, A]) close() {
	if l.cancel != nil {
		l.cancel()
		l.events = nil
	}
}

func (l *reconnectingStream[Q, A]) read(ctx context.Context, events chan streamEvent[Q, A], prepare func() error) {
	emit := func(a streamEvent[Q, A]) bool {
		select {
		case events <- a:
			return true
		case <-ctx.Done():
			return false
		}
	}
	if err := prepare(); err != nil {
		emit(streamEvent[Q, A]{err: err})
		return
	}
	token := l.c.creds.token()
	inner, cancel := context.WithCancel(ctx)
	defer cancel()
	inner, place := balance.Placed(inner)
	stream, err := l.dial(inner)
	if err != nil {
		emit(streamEvent[Q, A]{err: err})
		return
	}
	removed := place.Removed()
	l.running.Go(func() {
		select {
		case <-removed:
			cancel()
		case <-inner.Done():
		}
	})
	for next := (streamEvent[Q, A]{opened: stream, token: token}); emit(next) && next.err == nil; {
		next = streamEvent[Q, A]{}
		for {
			next.msg, next.err = stream.Recv()
			if next.err != nil || l.fastPath == nil || !l.fastPath(events, next.msg) {
				break
			}
		}
		if next.err != nil && inner.Err() != nil && ctx.Err() == nil {
			next.err = errEndpointRemoved
		}
	}
}

var errEndpointRemoved = status.Error(codes.Unavailable, "etcdclient: the stream's endpoint was removed from the client")

// tokenAccepted records that the member accepted the token.
func (l *reconnectingStream[Q, A]) tokenAccepted() { l.refreshes = 0 }

// recordFailure records that the current stream broke and reports whether the error is retryable.
func (l *reconnectingStream[Q, A]) recordFailure(err error) bool {
	if time.Since(l.opened) > backoffResetAfter {
		l.attempt = 0
	}
	l.attempt++
	l.c.lg.Warn("stream failed", zap.String("method", l.method), zap.Uint("attempt", l.attempt), zap.Error(err))
	if l.c.needsNewToken(l.method, err) {
		return l.refreshes.allow(err)
	}
	switch status.Code(err) {
	case codes.Unavailable, codes.Internal, codes.DeadlineExceeded:
		return true
	}
	return errors.Is(err, io.EOF) || rpctypes.ErrorDesc(err) == rpctypes.ErrorDesc(rpctypes.ErrGRPCWatchCanceled)
}
