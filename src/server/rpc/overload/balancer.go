package overload

import (
	"context"
	"io"
	"net/http"
	"strconv"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"

	"quoin.dev/server/internal/limits/budget"
)

// IsGRPC reports whether an HTTP request is a gRPC call.
func IsGRPC(r *http.Request) bool {
	return r.ProtoMajor == 2 && strings.HasPrefix(r.Header.Get("Content-Type"), "application/grpc")
}

// OrGRPC serves the gRPC calls that reach the HTTP server, as those of a load balancer do.
func OrGRPC(server *grpc.Server, next http.Handler) http.Handler {
	return http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		if !IsGRPC(r) {
			next.ServeHTTP(out, r)
			return
		}
		if client := budget.ClientOf(r.Context()); client != nil {
			ctx, cancel := context.WithCancel(r.Context())
			defer cancel()
			aborter := budget.NewAborter(out, cancel)
			defer aborter.Disable()
			r = r.WithContext(budget.WithAborter(ctx, aborter))
			call := &meteredCall{out, r.Body, client}
			out, r.Body = call, call
		}
		server.ServeHTTP(out, r)
		if h := out.Header(); h.Get("Grpc-Status") == "" { // a stopping server sends none, and clients retry only Unavailable
			h.Set("Content-Type", "application/grpc")
			h.Set(http.TrailerPrefix+"Grpc-Status", strconv.Itoa(int(codes.Unavailable)))
		}
	})
}

// meteredCall reports a call's traffic to the budget, which otherwise takes a busy connection for a stalled one.
type meteredCall struct {
	http.ResponseWriter
	io.ReadCloser
	client *budget.Client
}

// Read implements io.Reader.
func (c *meteredCall) Read(p []byte) (int, error) {
	n, err := c.ReadCloser.Read(p)
	c.client.Moved(budget.In, n)
	return n, err
}

// Write implements io.Writer.
func (c *meteredCall) Write(p []byte) (int, error) {
	n, err := c.ResponseWriter.Write(p)
	c.client.Moved(budget.Out, n)
	return n, err
}

// Flush implements http.Flusher.
func (c *meteredCall) Flush() { c.ResponseWriter.(http.Flusher).Flush() }
