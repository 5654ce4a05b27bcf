package rpc

import (
	"context"
	"runtime"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"quoin.dev/server/internal/limits/budget"
)

// NewProxyServer returns a server without services. It admits the calls of those that are added with the registrar as a member does.
func NewProxyServer(
	b *budget.Budget, logger *zap.Logger, creds credentials.TransportCredentials, maxMessageBytes int, keepAliveMinTime time.Duration,
	additional ...grpc.ServerOption,
) (*grpc.Server, grpc.ServiceRegistrar) {
	admit := &admission{
		b: b, unknown: b.NewClient(nil), codec: countingCodec{m: NewMeter(false)}, maxMessageBytes: int64(maxMessageBytes),
		streams: map[string]budget.Kind{}, finite: map[string]directMethod{}, inflating: make(chan struct{}, runtime.GOMAXPROCS(0)),
	}
	admit.server = grpc.NewServer(append([]grpc.ServerOption{
		grpc.Creds(accounted{creds, b, newPingLog(logger, keepAliveMinTime), nil}),
		grpc.ChainStreamInterceptor(admit.stream, passShared),
		grpc.ForceServerCodecV2(admit.codec),
		grpc.ConnectionTimeout(handshakeTimeout),
		grpc.MaxRecvMsgSize(maxMessageBytes),
		grpc.MaxSendMsgSize(maxSendBytes),
		grpc.MaxHeaderListSize(headerListBytes),
		grpc.WriteBufferSize(writeBufferBytes),
		grpc.ReadBufferSize(readBufferBytes),
		grpc.StaticStreamWindowSize(b.WindowBytes()),
	}, additional...)...)
	return admit.server, admit
}

// Aborter ends a call whose client has stalled.
type Aborter interface {
	budget.Resetter
	// CloseConn is for a client that does not read its socket, so that a reset frees nothing.
	CloseConn()
}

// CloseConn implements Aborter. The HTTP server and the JSON gateway have no such queue.
func (c *callContext) CloseConn() {
	if c.conn != nil && !c.conn.fromGateway {
		go c.conn.Close() // TLS may block while it says goodbye
	}
}

// CallOf returns the memory of the call that ctx belongs to, and what aborts that call. Both are nil if there is none.
func CallOf(ctx context.Context) (*budget.Hold, Aborter) {
	if c, ok := ctx.Value(callKey{}).(*callContext); ok {
		return c.hold, c
	}
	return nil, nil
}

// shared is a message whose buffers many calls send. Their owner charges them once, so the calls do not.
type shared interface{ ChargedByOwner() }

// passShared is a grpc.StreamServerInterceptor. The JSON gateway copies every message, so its calls share none.
func passShared(server any, stream grpc.ServerStream, _ *grpc.StreamServerInfo, handler grpc.StreamHandler) error {
	if s, ok := stream.(*admittedStream); ok && s.call.relay == nil {
		stream = sharingStream{s}
	}
	return handler(server, stream)
}

type sharingStream struct{ *admittedStream }

// SendMsg implements grpc.ServerStream.
func (s sharingStream) SendMsg(message any) error {
	if _, ok := message.(shared); ok {
		return s.ServerStream.SendMsg(message)
	}
	return s.admittedStream.SendMsg(message)
}
