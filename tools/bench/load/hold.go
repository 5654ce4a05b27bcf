package load

import (
	"context"
	"errors"
	"fmt"

	pb "quoin.dev/api/etcdserverpb"
)

// Hold opens the watchers of a spec and keeps them idle while fn runs, for at most spec.Duration. It uses the generated gRPC client,
// because a Client would need gigabytes for the goroutines of a million watchers.
func Hold(ctx context.Context, spec Spec, fn func() error) error {
	ctx, cancel := context.WithTimeout(spec.Access.authorize(ctx), spec.Duration)
	defer cancel()
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	ws := newWatchers(newRun(spec))
	for i := range ws.spec.Conns {
		c, err := spec.Access.dial(spec.Address)
		if err != nil {
			return err
		}
		defer c.Close()
		first, last := part(ws.spec.Streams, ws.spec.Conns, i)
		for s := first; s < last; s++ {
			stream, err := pb.NewWatchClient(c).Watch(ctx)
			if err == nil {
				err = ws.createIdle(stream, s)
			}
			if err != nil {
				return fmt.Errorf("watchers: %w", err)
			}
			go func() {
				_, err := stream.Recv()
				fail(errors.Join(errors.New("a watch stream did not stay idle"), err))
			}()
		}
	}
	return errors.Join(fn(), context.Cause(ctx))
}

// createIdle creates the watchers of the s-th stream.
func (ws *watchers) createIdle(stream pb.Watch_WatchClient, s int) error {
	from, to := part(ws.spec.Watchers, ws.spec.Streams, s)
	for w := from; w < to; w++ {
		key, end, err := ws.interval(w)
		if err != nil {
			return err
		}
		create := &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: key, RangeEnd: end}}
		if err := stream.Send(&pb.WatchRequest{RequestUnion: create}); err != nil {
			return err
		}
		r, err := stream.Recv()
		if err != nil {
			return err
		}
		if !r.Created || r.Canceled {
			return fmt.Errorf("watcher %d was not created: %s", w, r.CancelReason)
		}
	}
	return nil
}
