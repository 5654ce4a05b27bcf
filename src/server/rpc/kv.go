package rpc

import (
	"context"

	"google.golang.org/grpc"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/internal/limits/budget"
	"quoin.dev/server/member"
	"quoin.dev/storage/state/apply"
	"quoin.dev/storage/state/auth"
)

// kvServer serves etcdserverpb.KV.
type kvServer struct {
	pb.UnimplementedKVServer
	identity
}

// serviceDesc returns the generated service description with its busiest handlers replaced. The new ones allocate less, and may
// respond with pre-encoded bytes instead of a message.
func (s *kvServer) serviceDesc() *grpc.ServiceDesc {
	desc := pb.KV_ServiceDesc
	desc.Methods = append([]grpc.MethodDesc(nil), desc.Methods...)
	for i := range desc.Methods {
		switch m := &desc.Methods[i]; m.MethodName {
		case "Range":
			m.Handler = methodHandler(s, pb.KV_Range_FullMethodName, s.serveRange)
		case "Put":
			m.Handler = methodHandler(s, pb.KV_Put_FullMethodName, func(ctx context.Context, _ *budget.Hold, r *pb.PutRequest) (*pb.PutResponse, error) {
				return s.Put(ctx, r)
			})
		case "Txn":
			m.Handler = methodHandler(s, pb.KV_Txn_FullMethodName, s.serveTxn)
		case "DeleteRange":
			m.Handler = methodHandler(s, pb.KV_DeleteRange_FullMethodName, s.serveDelete)
		}
	}
	return &desc
}

func methodHandler[Request, Reply any](s *kvServer, method string, serve func(context.Context, *budget.Hold, *Request) (Reply, error)) grpc.MethodHandler {
	info := &grpc.UnaryServerInfo{Server: s, FullMethod: method}
	handler := func(ctx context.Context, r any) (any, error) {
		reply, err := serve(ctx, holdOf(ctx), r.(*Request))
		if err != nil {
			return nil, err
		}
		return reply, nil
	}
	return func(_ any, ctx context.Context, decode func(any) error, interceptor grpc.UnaryServerInterceptor) (any, error) {
		r := new(Request)
		if err := decode(r); err != nil {
			return nil, err
		}
		if interceptor == nil {
			return handler(ctx, r)
		}
		return interceptor(ctx, r, info, handler)
	}
}

// Range returns a decoded response. Like Txn and DeleteRange it serves locks and elections, which read one key at a time and may
// do so for hours within one call. So it does not charge the memory of that call.
func (s *kvServer) Range(ctx context.Context, r *pb.RangeRequest) (*pb.RangeResponse, error) {
	reply, err := s.serveRange(ctx, nil, r)
	if err != nil {
		return nil, err
	}
	return reply.decode()
}

// Txn returns a decoded response.
func (s *kvServer) Txn(ctx context.Context, r *pb.TxnRequest) (*pb.TxnResponse, error) {
	reply, err := s.serveTxn(ctx, nil, r)
	if outlined, ok := reply.(*outlinedReply); ok {
		decoded := new(pb.TxnResponse)
		return decoded, outlined.decodeInto(decoded)
	}
	decoded, _ := reply.(*pb.TxnResponse)
	return decoded, err
}

// DeleteRange returns a decoded response.
func (s *kvServer) DeleteRange(ctx context.Context, r *pb.DeleteRangeRequest) (*pb.DeleteRangeResponse, error) {
	reply, err := s.serveDelete(ctx, nil, r)
	if outlined, ok := reply.(*outlinedReply); ok {
		decoded := new(pb.DeleteRangeResponse)
		return decoded, outlined.decodeInto(decoded)
	}
	decoded, _ := reply.(*pb.DeleteRangeResponse)
	return decoded, err
}

func (s *kvServer) serveRange(ctx context.Context, hold *budget.Hold, r *pb.RangeRequest) (*rangeReply, error) {
	if err := validateRange(r); err != nil {
		return nil, err
	}
	begun := monotonic()
	if err := s.beforeRead(ctx, r.Serializable); err != nil {
		s.m.Meter.Requests.Observe(member.KindRange, false, monotonic()-begun)
		return nil, toWire(err)
	}
	reading := begun
	if !r.Serializable {
		reading = monotonic()
	}
	who, err := s.mayRead(ctx, r.Key, r.RangeEnd)
	if err != nil {
		s.m.Meter.Requests.Observe(member.KindRange, false, monotonic()-begun)
		return nil, toWire(err)
	}
	reply := new(rangeReply)
	info, err := s.newRead(ctx, hold).readRange(reply, r.Key, r.RangeEnd, apply.RangeOptions(r), nil)
	if refused := s.recheckRead(ctx, who, r.Key, r.RangeEnd); refused != nil {
		err = refused
	}
	ended := monotonic()
	s.m.Meter.Requests.Observe(member.KindRange, err == nil, ended-begun)
	s.m.Meter.Reads.Observe(member.KindRange, err == nil, ended-reading)
	if err != nil {
		reply.free()
		return nil, toWire(err)
	}
	reply.finish(s.m.Header(info.Revision), info.More, info.Count)
	return reply, nil
}

// beforeRead waits until local state is recent enough for a linearizable read. Serializable reads do not wait.
func (s *kvServer) beforeRead(ctx context.Context, serializable bool) error {
	if serializable {
		return nil
	}
	return s.m.ReadIndex(ctx)
}

// mayRead checks that the caller may read a range and returns its identity. Call recheckRead before returning the result.
func (s *kvServer) mayRead(ctx context.Context, key, end []byte) (auth.Identity, error) {
	who, err := s.caller(ctx)
	if err == nil {
		err = s.m.Store.Auth.View().Read(who, key, end)
	}
	return who, err
}

// recheckRead checks the permission again after a read, since users and roles may have changed since mayRead.
func (s *kvServer) recheckRead(ctx context.Context, who auth.Identity, key, end []byte) error {
	return s.mayShow(ctx, who, func(v *auth.View, who auth.Identity) error { return v.Read(who, key, end) })
}

func (s *kvServer) Put(ctx context.Context, r *pb.PutRequest) (*pb.PutResponse, error) {
	if err := validatePut(r); err != nil {
		return nil, err
	}
	response, err := propose[pb.PutResponse](ctx, s.identity, &pb.InternalRaftRequest{Put: r})
	if err != nil {
		return nil, err
	}
	s.m.FillHeader(response.Header)
	return response, nil
}

func (s *kvServer) Compact(ctx context.Context, r *pb.CompactionRequest) (*pb.CompactionResponse, error) {
	result, err := s.propose(ctx, &pb.InternalRaftRequest{Compaction: r})
	if err != nil {
		return nil, toWire(err)
	}
	if r.Physical {
		if err := s.m.WaitPhysical(ctx, result.Physical); err != nil {
			return nil, toWire(err)
		}
	}
	response := result.Response.(*pb.CompactionResponse)
	s.m.FillHeader(response.Header)
	return response, nil
}

// propose sends a client's request through the log and returns its response.
func propose[T any](ctx context.Context, i identity, r *pb.InternalRaftRequest) (*T, error) {
	result, err := i.propose(ctx, r)
	if err != nil {
		return nil, toWire(err)
	}
	return result.Response.(*T), nil
}
