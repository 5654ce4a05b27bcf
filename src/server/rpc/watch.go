package rpc

import (
	"cmp"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"

	"quoin.dev/server/internal/base/health"
	"quoin.dev/server/internal/data/watch"
	"quoin.dev/storage/state/apply"
	"quoin.dev/storage/state/auth"
)

// defaultProgressInterval is how often an idle watch gets a progress notification, if it asked for them.
const defaultProgressInterval = 10 * time.Minute

// progressJitter lengthens a stream's progress interval by a random fraction of up to 1/progressJitter. Streams that were opened
// together then do not send their notifications together.
const progressJitter = 10

// watchServer serves etcdserverpb.Watch.
type watchServer struct {
	pb.UnimplementedWatchServer
	identity
	progress time.Duration // interval of progress notifications for idle watches
	meter    *Meter
	audits   *auditor
	top      *top
}

// Watch serves one client stream: one goroutine reads requests, this one sends replies.
func (s *watchServer) Watch(client grpc.BidiStreamingServer[pb.WatchRequest, pb.WatchResponse]) error {
	stream := s.m.Store.Watches.NewStream()
	defer stream.Close()
	stream.ChargeTo(holdOf(client.Context()))
	defer s.top.watching(client.Context(), stream)()
	trusted, untrust := s.m.Health.WhileServing(client.Context())
	defer untrust()
	ctx, stop := context.WithCancelCause(trusted)
	defer stop(nil)
	guard := s.guardWatches(ctx, stream, (*auth.View).Read)
	defer guard.close()
	go func() {
		// A client that has closed its send side may still receive events.
		if err := s.receive(ctx, client, stream, guard); !errors.Is(err, io.EOF) {
			stop(err)
		}
	}()
	stream.TickEvery(s.progress + rand.N(s.progress/progressJitter+1))
	sender := watchSender{client: client, m: s.m}
	opened := time.Now() // time.Since reads one clock, time.Now two
	for {
		reply, err := stream.Next(ctx, nil)
		if err == nil {
			err = s.m.Health.Check(health.ServeKeys) // ctx is canceled a little later
		} else if !errors.Is(err, errLoginRevoked) {
			err = cmp.Or(context.Cause(ctx), err)
		}
		if err == nil {
			begun := time.Since(opened)
			err = sender.send(&reply)
			s.meter.Watch.sent(&reply, time.Since(opened)-begun)
		}
		switch {
		case err == nil:
		case errors.Is(err, errNotSent):
			stream.PrepareResume(context.Background())
			s.sendQueued(stream, &sender)
			return err
		case errors.Is(err, errLoginRevoked):
			if resumesWatches(ctx) {
				s.sendQueued(stream, &sender)
			}
			return err
		case errors.Is(err, context.Canceled):
			return rpctypes.ErrGRPCWatchCanceled
		default:
			return toWire(err)
		}
	}
}

// resumesWatches reports whether the caller is a Go client, which resumes its watches after the last progress notification.
func resumesWatches(ctx context.Context) bool {
	return len(metadata.ValueFromIncomingContext(ctx, rpctypes.MetadataClientAPIVersionKey)) > 0
}

// sendQueued sends the replies of a stream that is about to end. They tell its client where to resume its watches.
func (s *watchServer) sendQueued(stream *watch.Stream, sender *watchSender) {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	for {
		reply, err := stream.Next(ctx, nil) // it fails once the queue is empty
		if err != nil || s.m.Health.Check(health.ServeKeys) != nil || sender.send(&reply) != nil {
			return
		}
	}
}

// receive handles requests until the client closes its send side or an error occurs.
func (s *watchServer) receive(
	ctx context.Context, client grpc.BidiStreamingServer[pb.WatchRequest, pb.WatchResponse], stream *watch.Stream, guard *watchGuard,
) error {
	r := new(pb.WatchRequest)
	for {
		if err := stream.Ready(ctx); err != nil {
			return err
		}
		r.Reset()
		err := client.RecvMsg(r)
		if err != nil {
			return err
		}
		refused := toWire(s.mayWatch(ctx, r.GetCreateRequest(), guard))
		if r.GetCreateRequest() != nil {
			s.audits.record(ctx, pb.Watch_Watch_FullMethodName, r.GetCreateRequest(), nil, refused)
		}
		err = s.m.Read(func(state *apply.State) error {
			now := state.KV.Revision()
			switch {
			case refused != nil:
				stream.Refuse(refused.Error(), now)
			case r.GetCreateRequest() != nil:
				create(stream, r.GetCreateRequest(), now, state.KV.CompactRevision())
			case r.GetCancelRequest() != nil:
				stream.Cancel(r.GetCancelRequest().WatchId, now)
			case r.GetProgressRequest() != nil:
				stream.Progress()
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
}

// mayWatch authorizes a create request, and returns nil if r is nil. From then on, guard authorizes the watch. It skips
// requests with a negative revision, which create rejects for every caller.
func (s *watchServer) mayWatch(ctx context.Context, r *pb.WatchCreateRequest, guard *watchGuard) error {
	if r == nil || r.StartRevision < 0 {
		return nil
	}
	who, err := s.caller(ctx)
	if err != nil {
		return err
	}
	key := r.Key
	if len(key) == 0 {
		key = []byte{0} // as the watch does
	}
	err = s.m.Access.Permit(ctx, who, func(v *auth.View, who auth.Identity) error { return v.Read(who, key, r.RangeEnd) })
	if err == nil {
		guard.authorized(who)
	}
	return err
}

// create adds a watcher, or queues a response with the reason why it failed.
func create(stream *watch.Stream, r *pb.WatchCreateRequest, now, compacted int64) {
	o := watch.Options{
		Key: r.Key, End: r.RangeEnd, ID: r.WatchId, Start: r.StartRevision,
		PrevKV: r.PrevKv, Fragment: r.Fragment, Progress: r.ProgressNotify,
	}
	for _, f := range r.Filters {
		o.NoPut = o.NoPut || f == pb.WatchCreateRequest_NOPUT
		o.NoDelete = o.NoDelete || f == pb.WatchCreateRequest_NODELETE
	}
	if r.StartRevision < 0 {
		stream.Refuse(rpctypes.ErrCompacted.Error(), now)
		return
	}
	if err := stream.Watch(o, now, compacted); err != nil {
		stream.Refuse(err.Error(), now)
	}
}
