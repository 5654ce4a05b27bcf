package overload

import (
	"context"
	"net/http"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"quoin.dev/pkg/human"

	"quoin.dev/server/internal/limits/budget"
	"quoin.dev/server/rpc"
)

// Call is the memory of one call. The zero value has no limits.
type Call struct {
	hold    *budget.Hold
	aborter rpc.Aborter
}

// CallOf returns the gRPC call that ctx belongs to, or the zero value.
func CallOf(ctx context.Context) Call {
	hold, aborter := rpc.CallOf(ctx)
	return Call{hold, aborter}
}

// Reserve waits until there is memory for a response of the given size, which replaces any that was charged before. It fails with
// rpctypes.ErrGRPCRequestTooManyRequests if too many calls wait, with ResourceExhausted if the response can never fit, or with
// the context's error.
func (c Call) Reserve(ctx context.Context, bytes int64) error {
	if most := c.MaxBytes(); bytes > most {
		return status.Errorf(codes.ResourceExhausted, "the response exceeds the memory limit of the proxy: it needs at least %s, "+
			"and the proxy allows %s; read less at a time, or give the proxy more memory",
			human.Bytes(uint64(bytes)), human.Bytes(uint64(most)))
	}
	return c.hold.Reserve(ctx, bytes)
}

// MaxBytes returns the size of the largest response that can fit.
func (c Call) MaxBytes() int64 { return c.hold.MaxBytes() }

// Extend adds to the charge for the response, and reports whether that is granted without a wait.
func (c Call) Extend(bytes int64) bool { return c.hold.Extend(bytes) }

// Keep charges memory until the call ends, and reports whether it is granted. A negative size returns it earlier.
func (c Call) Keep(bytes int64) bool { return c.hold.Keep(bytes) }

// Park declares that the call may wait for other calls, so that it leaves them the memory for requests.
// Error: rpctypes.ErrGRPCRequestTooManyRequests.
func (c Call) Park() error { return c.hold.Park() }

// Reset aborts the call, so that its transport frees what the client has not read.
func (c Call) Reset() {
	if c.aborter != nil {
		c.aborter.Reset()
	}
}

// CloseConn closes the connection of the call, if Reset has freed nothing.
func (c Call) CloseConn() {
	if c.aborter != nil {
		c.aborter.CloseConn()
	}
}

// BeginHTTP admits an HTTP request whose body has at most bodyBytes. It returns when the body may be read. Unless there is an error,
// the caller must call end. A request on a connection without an Account has no limits.
func BeginHTTP(r *http.Request, bodyBytes int64) (c Call, end func(), err error) {
	client := budget.ClientOf(r.Context())
	if client == nil {
		return Call{}, func() {}, nil
	}
	c.hold = new(budget.Hold)
	if err := client.Begin(c.hold, budget.Unary, nil); err != nil { // it never reports a stall, so it is never reset
		return Call{}, nil, err
	}
	if err := c.hold.Admit(r.Context(), bodyBytes); err != nil {
		c.hold.End()
		return Call{}, nil, err
	}
	return c, c.hold.End, nil
}
