package rpc

import (
	"bytes"
	"context"
	"math"

	"golang.org/x/net/http2"
	"google.golang.org/grpc/peer"
)

// gRPC's server has no API for the two frames in this file, so they are inserted between its own.

// connOf returns the connection of a call, or nil if the HTTP server has it.
func connOf(ctx context.Context) *clientConn {
	if p, ok := peer.FromContext(ctx); ok {
		if local, ok := p.LocalAddr.(*localAddr); ok {
			return local.conn
		}
	}
	return nil
}

// goAway makes the client use a new connection for further calls, which a load balancer gives to a ready member. Open calls continue,
// and the client closes the connection after the last (RFC 9113, section 6.8). c may be nil.
func (c *clientConn) goAway() {
	if c == nil || c.fromGateway {
		return
	}
	c.goAwayOnce.Do(func() {
		var frame bytes.Buffer
		_ = http2.NewFramer(&frame, nil).WriteGoAway(math.MaxInt32, http2.ErrCodeNo, nil) // a buffer does not fail
		c.out.insert(frame.Bytes())
	})
}

// refuseStream makes gRPC's Go client retry a stream at once, on its next endpoint. After an error etcd's client would wait, and redirects
// of its other calls can leave this member next in the rotation every time. The handler must not have run. A proxy gets no refusal,
// since it might stop using the member.
func refuseStream(ctx context.Context) {
	c, ok := ctx.Value(callKey{}).(*callContext)
	if !ok || c.conn == nil || c.stream == nil || !c.conn.preface.direct.Load() {
		return
	}
	var frame bytes.Buffer
	if http2.NewFramer(&frame, nil).WriteRSTStream(streamID(c.stream), http2.ErrCodeRefusedStream) == nil { // else the ID is unknown
		c.conn.out.insert(frame.Bytes())
	}
}
