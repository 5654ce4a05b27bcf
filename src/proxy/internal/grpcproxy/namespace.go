package grpcproxy

import (
	"bytes"
	"context"

	"google.golang.org/grpc"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/v3electionpb"
	"quoin.dev/api/v3lockpb"
	"quoin.dev/client/clientv3util"
)

// encodable is the constraint for generated messages.
type encodable[T any] interface {
	*T
	UnmarshalVT([]byte) error
	MarshalVT() ([]byte, error)
}

// decoded applies a change to an encoded message.
func decoded[T any, M encodable[T]](change func(M) error) func(*message) error {
	return func(m *message) error {
		value := M(new(T))
		err := value.UnmarshalVT(m.data.Materialize())
		m.free()
		m.data = nil
		if err != nil {
			return err
		}
		if err := change(value); err != nil {
			return err
		}
		encoded, err := value.MarshalVT()
		m.data = mem.BufferSlice{mem.SliceBuffer(encoded)}
		return err
	}
}

// namespaceRewrites returns the rewrites for methods outside KV and Watch whose messages contain keys.
func namespaceRewrites(prefix string) map[string]rewrite {
	if prefix == "" {
		return nil
	}
	add := func(key *[]byte) { *key = append([]byte(prefix), *key...) }
	remove := func(key *[]byte) { *key = bytes.TrimPrefix(*key, []byte(prefix)) }
	leader := func(change func(*[]byte), l *v3electionpb.LeaderKey) {
		if l != nil {
			change(&l.Name)
			change(&l.Key)
		}
	}
	held := decoded(func(r *v3electionpb.LeaderResponse) error {
		if r.Kv != nil {
			remove(&r.Kv.Key)
		}
		return nil
	})
	asked := decoded(func(r *v3electionpb.LeaderRequest) error { add(&r.Name); return nil })
	return map[string]rewrite{
		pb.Lease_LeaseTimeToLive_FullMethodName: {response: decoded(func(r *pb.LeaseTimeToLiveResponse) error {
			var keys [][]byte
			for _, key := range r.Keys {
				if inside, ok := bytes.CutPrefix(key, []byte(prefix)); ok {
					keys = append(keys, inside)
				}
			}
			r.Keys = keys
			return nil
		})},
		v3lockpb.Lock_Lock_FullMethodName: {
			request:  decoded(func(r *v3lockpb.LockRequest) error { add(&r.Name); return nil }),
			response: decoded(func(r *v3lockpb.LockResponse) error { remove(&r.Key); return nil }),
		},
		v3lockpb.Lock_Unlock_FullMethodName: {request: decoded(func(r *v3lockpb.UnlockRequest) error { add(&r.Key); return nil })},
		v3electionpb.Election_Campaign_FullMethodName: {
			request:  decoded(func(r *v3electionpb.CampaignRequest) error { add(&r.Name); return nil }),
			response: decoded(func(r *v3electionpb.CampaignResponse) error { leader(remove, r.Leader); return nil }),
		},
		v3electionpb.Election_Proclaim_FullMethodName: {request: decoded(func(r *v3electionpb.ProclaimRequest) error { leader(add, r.Leader); return nil })},
		v3electionpb.Election_Resign_FullMethodName:   {request: decoded(func(r *v3electionpb.ResignRequest) error { leader(add, r.Leader); return nil })},
		v3electionpb.Election_Leader_FullMethodName:   {request: asked, response: held},
		v3electionpb.Election_Observe_FullMethodName:  {request: asked, response: held},
	}
}

// watchClient returns the cluster's Watch service, restricted to the namespace.
func (c *cluster) watchClient(prefix string) pb.WatchClient {
	if prefix == "" {
		return pb.NewWatchClient(c)
	}
	return namespacedWatch{pb.NewWatchClient(c), prefix}
}

type namespacedWatch struct {
	pb.WatchClient
	prefix string
}

// Watch implements pb.WatchClient.
func (w namespacedWatch) Watch(ctx context.Context, opts ...grpc.CallOption) (grpc.BidiStreamingClient[pb.WatchRequest, pb.WatchResponse], error) {
	stream, err := w.WatchClient.Watch(ctx, opts...)
	if err != nil {
		return nil, err
	}
	return namespacedWatchStream{stream, w.prefix}, nil
}

type namespacedWatchStream struct {
	grpc.BidiStreamingClient[pb.WatchRequest, pb.WatchResponse]
	prefix string
}

// Send implements grpc.BidiStreamingClient. It does not modify the request, which may be sent again.
func (s namespacedWatchStream) Send(r *pb.WatchRequest) error {
	create := r.GetCreateRequest()
	if create == nil {
		return s.BidiStreamingClient.Send(r)
	}
	create = proto.CloneOf(create)
	if len(create.Key) == 0 {
		create.Key = []byte{0} // members treat an empty key as the smallest key
	}
	create.Key, create.RangeEnd = clientv3util.PrefixInterval(s.prefix, create.Key, create.RangeEnd)
	return s.BidiStreamingClient.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}})
}

// Recv implements grpc.BidiStreamingClient.
func (s namespacedWatchStream) Recv() (*pb.WatchResponse, error) {
	resp, err := s.BidiStreamingClient.Recv()
	if err != nil {
		return nil, err
	}
	for _, e := range resp.Events {
		if e.Kv != nil {
			e.Kv.Key = bytes.TrimPrefix(e.Kv.Key, []byte(s.prefix))
		}
		if e.PrevKv != nil {
			e.PrevKv.Key = bytes.TrimPrefix(e.PrevKv.Key, []byte(s.prefix))
		}
	}
	return resp, nil
}
