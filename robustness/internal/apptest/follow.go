package apptest

import (
	"context"
	"math"
	"sync"

	"google.golang.org/grpc"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/pkg/sleep"
)

// follow reports every change of a key to the checker, until ctx is done or stopFollowing is called. It watches all members, so that
// no fault of one delays that.
func (in *injector) follow(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	var watches sync.WaitGroup
	in.stopFollowing = func() { cancel(); watches.Wait() }
	for _, m := range in.members {
		watches.Go(func() {
			for compacted := int64(0); ctx.Err() == nil; {
				compacted = in.followMember(ctx, m, max(compacted, in.checker.Revision()+1))
				_ = sleep.For(ctx, pollInterval)
			}
		})
	}
}

// followMember returns when its watch ends, with the revision of the compaction if that was the cause.
func (in *injector) followMember(ctx context.Context, m *member, revision int64) (compacted int64) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if _, err := m.header(ctx); err != nil { // It also renews the token.
		return 0
	}
	stream, err := m.Watch(ctx, grpc.MaxCallRecvMsgSize(math.MaxInt32))
	if err != nil {
		return 0
	}
	all := &pb.WatchCreateRequest{Key: []byte{0}, RangeEnd: []byte{0}, StartRevision: revision}
	_ = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: all}}) // Recv reports an error.
	for {
		r, err := stream.Recv()
		if err != nil || r.Canceled {
			return r.GetCompactRevision()
		}
		if len(r.Events) > 0 {
			in.checker.Commit(revision, r.Events)
		}
	}
}
