package watches

import (
	"context"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "quoin.dev/api/etcdserverpb"
)

// meddler is a member that may hold back or replace each response with events.
type meddler struct {
	pb.WatchClient
	beforeEvents func(ctx context.Context, fragments bool) error
}

type meddledStream struct {
	pb.Watch_WatchClient
	member    meddler
	fragments bool
}

func (m meddler) Watch(ctx context.Context, opts ...grpc.CallOption) (pb.Watch_WatchClient, error) {
	stream, err := m.WatchClient.Watch(ctx, opts...)
	return &meddledStream{Watch_WatchClient: stream, member: m}, err
}

func (s *meddledStream) Send(r *pb.WatchRequest) error {
	if create := r.GetCreateRequest(); create != nil {
		s.fragments = create.Fragment
	}
	return s.Watch_WatchClient.Send(r)
}

func (s *meddledStream) Recv() (*pb.WatchResponse, error) {
	r, err := s.Watch_WatchClient.Recv()
	if len(r.GetEvents()) > 0 {
		if err := s.member.beforeEvents(s.Context(), s.fragments); err != nil {
			return nil, err
		}
	}
	return r, err
}

func TestEventsArriveFromAMemberThatIsSlowToFragment(t *testing.T) {
	var refused atomic.Bool
	for name, beforeEvents := range map[string]func(context.Context, bool) error{
		"the whole response fits": func(ctx context.Context, fragments bool) error {
			if fragments {
				<-ctx.Done()
			}
			return ctx.Err()
		},
		"the whole response is too large": func(ctx context.Context, fragments bool) error {
			if !fragments {
				refused.Store(true)
				return status.Error(codes.ResourceExhausted, tooLargeText)
			}
			if !refused.Load() {
				<-ctx.Done()
			}
			return ctx.Err()
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSetup(t, nil, func(o *Options) { o.Watch = meddler{o.Watch, beforeEvents} })
			revision := s.put("a", "1")
			r := record(t, t.Context(), s.proxy)
			r.watch(&pb.WatchCreateRequest{Key: []byte("a"), StartRevision: revision})
			r.until("event of the put", func() bool { return len(r.events[0]) == 1 })
		})
	}
}
