package jsonapi

import (
	"context"
	"net/http"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"quoin.dev/server/internal/limits/budget"
)

// relay charges a request to the memory budget of a member until its response is written. The gRPC server alone cannot do that:
// the gateway reads every response at once, however slow the client is. A nil relay charges nothing.
type relay struct {
	*budget.Relay
	client  *budget.Client
	aborter *budget.Aborter
}

type relayKey struct{}

func relayOf(ctx context.Context) *relay {
	r, _ := ctx.Value(relayKey{}).(*relay)
	return r
}

// admit returns a request that carries a relay, which the caller closes.
func (g *Gateway) admit(r *http.Request, a *budget.Aborter) (*http.Request, *relay, error) {
	client := budget.ClientOf(r.Context())
	if client == nil {
		return r, nil, nil
	}
	kind := budget.Unary
	if r.URL.Path == Path+"watch" {
		kind = budget.Watch
	} else if g.streaming[r.URL.Path] {
		kind = budget.Stream
	}
	held, err := client.NewRelay(kind, a)
	if err != nil {
		return r, nil, err
	}
	relay := &relay{held, client, a}
	return r.WithContext(context.WithValue(r.Context(), relayKey{}, relay)), relay, nil
}

// writing reports that the request waits for its client to read, until done.
func (r *relay) writing(bytes int) (done func()) {
	if r == nil {
		return func() {}
	}
	r.Block(budget.Out, int64(bytes))
	return func() {
		r.Unblock()
		r.client.Moved(budget.Out, bytes)
	}
}

func (r *relay) close() {
	if r != nil {
		r.Close()
		r.aborter.Disable()
	}
}

// relayMetadata tells the gRPC server which relay to charge.
func relayMetadata(ctx context.Context, _ *http.Request) metadata.MD {
	if r := relayOf(ctx); r != nil {
		return metadata.Pairs(budget.TicketKey, r.Ticket())
	}
	return nil
}

// interceptRelay is a grpc.StreamClientInterceptor.
func interceptRelay(ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer, o ...grpc.CallOption) (grpc.ClientStream, error) {
	stream, err := open(ctx, desc, conn, method, o...)
	if r := relayOf(ctx); r != nil && err == nil {
		return &relayStream{ClientStream: stream, relay: r}, nil
	}
	return stream, err
}

// relayStream releases each response when the handler asks for the next, having written it.
type relayStream struct {
	grpc.ClientStream
	relay    *relay
	received bool
}

// RecvMsg implements grpc.ClientStream.
func (s *relayStream) RecvMsg(m any) error {
	if s.received {
		s.relay.Written()
	}
	err := s.ClientStream.RecvMsg(m)
	s.received = err == nil
	return err
}
