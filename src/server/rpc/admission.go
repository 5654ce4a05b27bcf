package rpc

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/status"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/internal/limits/budget"
)

var epoch = time.Now()

// monotonic returns a time for measuring durations. It reads one clock, and time.Now two.
func monotonic() time.Duration { return time.Since(epoch) }

// admission charges every call of the member's own services to the memory budget, from before its request is read until its
// response is sent. It registers these services with the server, as a grpc.ServiceRegistrar.
type admission struct {
	server          *grpc.Server
	b               *budget.Budget
	unknown         *budget.Client // for calls whose connection has no account
	codec           countingCodec
	maxMessageBytes int64
	standard        bool          // gRPC reads and encodes all messages; see standard.go
	inflating       chan struct{} // a value for each request that is being decompressed, and so is not charged yet
	top             *top
	private         privateCheck
	streams         map[string]budget.Kind  // by full method name; complete before the first call
	finite          map[string]directMethod // likewise
}

// RegisterService implements grpc.ServiceRegistrar. Unary methods are wrapped here, because interceptors run only once the request
// has been read.
func (a *admission) RegisterService(service *grpc.ServiceDesc, server any) {
	wrapped := *service
	wrapped.Methods = slices.Clone(service.Methods)
	for i, m := range wrapped.Methods {
		name := "/" + service.ServiceName + "/" + m.MethodName
		wrapped.Methods[i].Handler = a.unary(name, m.Handler)
		if !IsEndless(name) {
			a.finite[name] = directMethod{server, wrapped.Methods[i].Handler}
		}
	}
	for _, s := range service.Streams {
		name, kind := "/"+service.ServiceName+"/"+s.StreamName, budget.Stream
		if name == pb.Watch_Watch_FullMethodName {
			kind = budget.Watch
		}
		a.streams[name] = kind
	}
	a.server.RegisterService(&wrapped, server)
}

func lifetimeOf(method string) budget.Lifetime {
	switch method {
	case pb.Maintenance_Snapshot_FullMethodName, pb.Maintenance_Defragment_FullMethodName,
		pb.Maintenance_Hash_FullMethodName, pb.Maintenance_HashKV_FullMethodName:
		return budget.Local
	}
	if IsEndless(method) {
		return budget.Endless
	}
	return budget.NeedsQuorum
}

// unaryCall is everything that a unary call needs, in one allocation.
type unaryCall struct {
	callContext
	decodeByGRPC func(any) error
	request      any
	requestBytes int
	response     outgoing
	ration       ration
	hasRation    bool
}

func (a *admission) unary(method string, handler grpc.MethodHandler) grpc.MethodHandler {
	lifetime, ration := lifetimeOf(method), newRation(method)
	return func(server any, ctx context.Context, decode func(any) error, interceptor grpc.UnaryServerInterceptor) (any, error) {
		growStack(false)
		c := &unaryCall{decodeByGRPC: decode, ration: ration}
		if err := c.begin(ctx, a, budget.Unary); err != nil {
			return nil, toWire(err)
		}
		defer c.end()
		defer c.returnRation()
		c.hold.SetLifetime(lifetime)
		begun := monotonic()
		response, err := handler(server, &c.callContext, c.decode, interceptor)
		responseBytes := 0
		if err == nil && a.standard {
			responseBytes = c.handOver(response)
			defer c.handedOver(responseBytes)
		} else if err == nil {
			responseBytes, err = c.encode(&c.response, response)
		}
		peakBytes, waited := c.hold.Cost()
		a.top.observe(&c.callContext, method, c.request, response, c.requestBytes, responseBytes, monotonic()-begun-waited, peakBytes)
		c.request = nil // the call lives as long as its response
		if err != nil {
			return nil, err
		}
		if a.standard {
			return response, nil
		}
		if int64(responseBytes) > c.hold.SmallBytes() && c.compresses() {
			// gRPC would free our buffers at once, and keep a compressed copy that nothing accounts for.
			_ = grpc.SetSendCompressor(ctx, encoding.Identity)
		}
		return &c.response, nil
	}
}

// growStack makes room for a handler while there are few frames to move. Each collection shrinks the stacks of idle workers, and
// growing them again deep in a call took 2% of a get. The argument is always false: only the size of the frame matters.
//
//go:noinline
func growStack(touch bool) (b byte) {
	if touch {
		var frame [3 << 10]byte
		b = frame[monotonic()%time.Duration(len(frame))]
	}
	return b
}

func (c *unaryCall) decode(request any) (err error) {
	if c.readsItself() {
		c.requestBytes, err = c.receive(request)
	} else {
		c.requestBytes, err = c.receiveUnmeasured(request)
	}
	if errors.Is(err, io.EOF) {
		return status.Error(codes.Internal, "cardinality violation: received no request message from non-client-streaming RPC")
	}
	if err != nil {
		return err
	}
	c.request = request
	return c.awaitRation()
}

// receiveUnmeasured lets gRPC read the request, which is charged once it is decoded.
func (c *unaryCall) receiveUnmeasured(request any) (bytes int, err error) {
	if c.relay != nil {
		err = c.decodeByGRPC(request)
		return encodedSize(request), err
	}
	c.hold.Block(budget.In, c.a.maxMessageBytes)
	err = c.decodeByGRPC(request)
	c.hold.Unblock()
	if err != nil {
		return 0, err
	}
	bytes = encodedSize(request)
	return bytes, toWire(c.hold.Decode(c, int64(bytes), 0, func() int64 { return int64(bytes) }))
}

// stream is a grpc.StreamServerInterceptor. It is the first one, so that the others see the messages before they are encoded.
func (a *admission) stream(server any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handler grpc.StreamHandler) error {
	kind, ours := a.streams[info.FullMethod]
	if !ours {
		a.b.AddUncharged(1)
		defer a.b.AddUncharged(-1)
		return handler(server, stream)
	}
	growStack(false)
	s := &admittedStream{ServerStream: stream, method: info.FullMethod, oneRequest: !info.IsClientStream}
	if err := s.call.begin(stream.Context(), a, kind); err != nil {
		return toWire(err)
	}
	defer s.call.end()
	if a.standard && kind == budget.Watch {
		s.call.hold.CopyEvents()
	}
	s.call.hold.SetLifetime(lifetimeOf(info.FullMethod))
	defer s.observeSent(struct{}{})
	return handler(server, s)
}

// observedBytes is how much a stream sends before it is reported to top.
const observedBytes = 64 << 10

// admittedStream charges the messages of a stream.
type admittedStream struct {
	grpc.ServerStream
	call       callContext
	method     string
	oneRequest bool
	request    any          // if oneRequest
	sentBytes  atomic.Int64 // not reported yet
}

// Context implements grpc.ServerStream.
func (s *admittedStream) Context() context.Context { return &s.call }

// RecvMsg implements grpc.ServerStream.
func (s *admittedStream) RecvMsg(request any) (err error) {
	c, bytes := &s.call, 0
	if c.readsItself() {
		_ = c.hold.Admit(c, 0) // releases the previous request, since the next one may never come
		bytes, err = c.receive(request)
	} else if err = s.ServerStream.RecvMsg(request); err == nil {
		bytes = encodedSize(request)
	}
	if err != nil {
		return err
	}
	if s.oneRequest {
		s.request = request
	}
	c.a.top.observe(c, s.method, request, nil, bytes, 0, 0, 0)
	return nil
}

// SendMsg implements grpc.ServerStream.
func (s *admittedStream) SendMsg(response any) (err error) {
	c, message, bytes := &s.call, response, 0
	if c.a.standard {
		bytes = c.handOver(response)
		defer c.handedOver(bytes)
	} else {
		o := new(outgoing)
		if bytes, err = c.encode(o, response); err != nil {
			return err
		}
		message = o
	}
	if s.sentBytes.Add(int64(bytes)) >= observedBytes {
		s.observeSent(response)
	}
	return s.ServerStream.SendMsg(message)
}

func (s *admittedStream) observeSent(response any) {
	if bytes := s.sentBytes.Swap(0); bytes > 0 {
		s.call.a.top.observe(&s.call, s.method, s.request, response, 0, int(bytes), 0, bytes)
	}
}
