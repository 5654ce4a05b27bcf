package v2

import (
	"context"
	"errors"
	"net/http"
	"time"

	"google.golang.org/grpc/status"

	"quoin.dev/client"
	"quoin.dev/proxy/internal/upstream"
	"quoin.dev/proxy/internal/v2/store"
	"quoin.dev/server/rpc/overload"
)

const (
	// responseCopies is how often the keys that a request reads are in memory: decoded, as nodes, and in a growing JSON buffer.
	responseCopies = 5
	// unchargedBytes of a response to a change are part of what every request is charged.
	unchargedBytes = 2 << 10
	// waitBytes estimates what a wait takes beyond a request: its watcher, and the buffers of its response.
	waitBytes = 16 << 10
)

var (
	errNoMemory     = errors.New("the response needs more memory")
	errLostResponse = errors.New("the cluster may have applied the request, but the proxy has no memory for the response; " +
		"read the key before you repeat the request")
)

type callKey struct{}

// callOf returns the memory of the request that ctx belongs to.
func callOf(ctx context.Context) overload.Call {
	call, _ := ctx.Value(callKey{}).(overload.Call)
	return call
}

// admitted makes a request wait for the memory of its body, and of each response of the cluster.
func (s *Server) admitted(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		bodyBytes := min(r.ContentLength, s.MaxRequestBytes)
		if bodyBytes < 0 {
			bodyBytes = s.MaxRequestBytes
		}
		call, end, err := overload.BeginHTTP(r, bodyBytes)
		if err != nil {
			s.writeError(w, store.NewError(store.RaftInternal, status.Convert(err).Message()))
			return
		}
		defer end()
		if bodyBytes > 0 { // a client that stops sending must not keep that memory
			_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(2 * s.RequestTimeout)) // a test's recorder has none
		}
		ctx := upstream.WithAdmit(context.WithValue(r.Context(), callKey{}, call), func(ctx context.Context, bytes int64) error {
			return call.Reserve(ctx, bytes*responseCopies)
		})
		next.ServeHTTP(w, r.WithContext(ctx))
	})
}

// change applies a write. If a response does not fit, its transaction has run, and the error must not invite a retry.
func (s *Server) change(ctx context.Context, a *account, q *query) (*store.Event, error) {
	ctx, cancel := context.WithTimeout(ctx, s.RequestTimeout)
	defer cancel()
	reserve, lost := upstream.AdmitOf(ctx), false
	e, err := a.store.Change(upstream.WithAdmit(ctx, func(ctx context.Context, bytes int64) error {
		if bytes <= unchargedBytes {
			return nil
		}
		if lost = reserve(ctx, bytes) != nil; lost {
			return errNoMemory
		}
		return nil
	}), q.Request)
	if err != nil && lost {
		return nil, errLostResponse
	}
	return e, err
}

// get reads a node. A directory arrives in pages, so its size is not known. Requests that waited with a part of one could wait for
// each other forever, so get discards what it has, waits for twice that memory, and starts again.
func (s *Server) get(ctx context.Context, a *account, q *query) (*store.Event, error) {
	call := callOf(ctx)
	withTimeout := context.WithTimeout
	if q.Recursive { // a tree can have any size
		withTimeout = client.WithStallTimeout
	}
	for {
		needed, denied := int64(0), false
		attempt, cancel := withTimeout(upstream.WithAdmit(ctx, func(_ context.Context, bytes int64) error {
			needed += bytes * responseCopies
			if denied = !call.Extend(bytes * responseCopies); denied {
				return errNoMemory
			}
			return nil
		}), s.RequestTimeout)
		e, err := a.store.Get(attempt, q.Path, q.Recursive)
		cancel()
		if !denied {
			return e, err
		}
		if err := call.Reserve(ctx, max(needed, min(2*needed, call.MaxBytes()))); err != nil {
			return nil, errors.New(status.Convert(err).Message())
		}
	}
}
