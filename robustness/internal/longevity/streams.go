package longevity

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/mvccpb"
	"quoin.dev/api/rpctypes"

	"quoin.dev/pkg/sleep"
)

const (
	// permanentLease is an ID below those of the writers.
	permanentLease, permanentTTL = 1, 60
	renewalInterval              = 250 * time.Millisecond
)

// streams are a connection to the permanent member, and three streams that last for the whole run: a watch of all keys, the renewals of
// a lease, and a stream whose watchers come and go. It is a failure if one of them ends.
type streams struct {
	mirror
	client   *client
	watchers pb.Watch_WatchClient
	cancel   context.CancelFunc
	running  sync.WaitGroup
}

func (r *run) openStreams(ctx context.Context) (s *streams, err error) {
	s = &streams{mirror: mirror{keys: map[string]*mvccpb.KeyValue{}}}
	if s.client, err = dial(r.member(permanent).Endpoint(), r.rootTLS); err != nil {
		return nil, err
	}
	ctx, s.cancel = context.WithCancel(ctx)
	if err := s.open(ctx, r.journal); err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

func (s *streams) open(ctx context.Context, j *journal) error {
	defer time.AfterFunc(stepTimeout, s.cancel).Stop()
	header, err := s.client.header(ctx)
	grant := &pb.LeaseGrantRequest{ID: permanentLease, TTL: permanentTTL}
	if err := cmp.Or(err, change(ctx, s.client.LeaseGrant, grant, rpctypes.ErrGRPCLeaseExist)); err != nil {
		return err
	}
	s.revision = header.Revision
	events, err := s.client.Watch(ctx)
	if err != nil {
		return err
	}
	if _, err := createWatcher(events, &pb.WatchCreateRequest{Key: everything, RangeEnd: everything, PrevKv: true}); err != nil {
		return err
	}
	s.running.Go(func() { j.report(ctx, "the permanent watch ended", s.follow(ctx, j, events)) })
	s.running.Go(func() {
		for sleep.For(ctx, renewalInterval) == nil { // A new stream saves the lease, so that the later rounds can still be verified.
			j.report(ctx, "the permanent keep-alive stream ended", s.keepAlive(ctx))
		}
	})
	s.watchers, err = s.client.Watch(ctx)
	return err
}

func (s *streams) follow(ctx context.Context, j *journal, events pb.Watch_WatchClient) error {
	for {
		response, err := events.Recv()
		if err != nil {
			return err
		}
		if response.Canceled {
			return fmt.Errorf("it was canceled: %v", response)
		}
		j.report(ctx, "permanent watch", s.apply(response.Events))
	}
}

func (s *streams) keepAlive(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := s.client.LeaseKeepAlive(ctx)
	for err == nil {
		err = cmp.Or(renew(stream, permanentLease), sleep.For(ctx, renewalInterval))
	}
	return err
}

// cycleWatchers creates and cancels watchers of keys and of prefixes.
func (s *streams) cycleWatchers(round, count int) error {
	timeout := time.AfterFunc(stepTimeout, s.cancel)
	defer timeout.Stop()
	for i := range count {
		timeout.Reset(stepTimeout)
		request := &pb.WatchCreateRequest{Key: fmt.Appendf(nil, "/unused/%d/%d/", round, i)}
		if i%2 == 0 {
			request.RangeEnd = endOf(string(request.Key))
		}
		id, err := createWatcher(s.watchers, request)
		if err != nil {
			return err
		}
		cancel := &pb.WatchRequest_CancelRequest{CancelRequest: &pb.WatchCancelRequest{WatchId: id}}
		if err := s.watchers.Send(&pb.WatchRequest{RequestUnion: cancel}); err != nil {
			return err
		}
		if response, err := s.watchers.Recv(); err != nil || !response.Canceled || response.WatchId != id {
			return cmp.Or(err, wrong("canceling watcher %d returned %v", id, response))
		}
	}
	return nil
}

func (s *streams) close() {
	s.cancel()
	s.running.Wait()
	s.client.conn.Close()
}
