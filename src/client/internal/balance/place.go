package balance

import (
	"context"
	"sync/atomic"
)

// Place records the endpoint that a call was last sent to.
type Place struct{ picked atomic.Pointer[memberInfo] }

// memberInfo is the part of a member that a call may read.
type memberInfo struct {
	endpoint Endpoint
	removed  chan struct{}
}

type placeKey struct{}

// Placed returns a context for one call, and a Place that records the call's endpoint.
func Placed(ctx context.Context) (context.Context, *Place) {
	p := &Place{}
	return context.WithValue(ctx, placeKey{}, p), p
}

// Endpoint returns the endpoint, or "" for a call that was not sent.
func (p *Place) Endpoint() string {
	if at := p.picked.Load(); at != nil {
		return at.endpoint.String()
	}
	return ""
}

// Removed returns a channel that is closed when the endpoint is not listed any more and another is connected. It is nil for a
// call that was not sent.
//
// gRPC lets streams to a removed endpoint run to completion, which suits a snapshot. But a watch could stay on a member that is
// partitioned from its cluster.
func (p *Place) Removed() <-chan struct{} {
	if at := p.picked.Load(); at != nil {
		return at.removed
	}
	return nil
}

// recordPick records the chosen member in the context's Place, if there is one.
func (s *memberInfo) recordPick(ctx context.Context) {
	if p, ok := ctx.Value(placeKey{}).(*Place); ok {
		p.picked.Store(s)
	}
}
