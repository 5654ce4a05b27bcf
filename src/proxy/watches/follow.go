package watches

import (
	"context"
	"errors"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"quoin.dev/api/mvccpb"
	"quoin.dev/api/rpctypes"

	pb "quoin.dev/api/etcdserverpb"
)

// errAgain asks for another stream, errTokenEnded ends those of clients that have to log in again.
var (
	errAgain      = errors.New("the watch has to begin one revision later")
	errTokenEnded = status.Error(codes.Unavailable, "the authentication token has ended: log in and watch again")
)

// run follows the cluster until nobody reads the feed, or there can be nothing more.
func (f *feed) run() {
	defer f.server.open.Add(-1)
	defer f.cancel()
	pause, since := f.server.timing.first, time.Now()
	for {
		received := f.progress.received
		err := f.follow()
		if f.ctx.Err() != nil {
			return
		}
		if f.progress.received != received {
			pause, since = f.server.timing.first, time.Now()
		}
		if e := f.endOf(err, time.Since(since)); e != nil {
			f.finish(e)
			return
		}
		f.server.Logger.Debug("A watch of the cluster broke and is resumed", f.field(), zap.Int64("revision", f.seen+1), zap.Error(err))
		if sleep(f.ctx, pause, f.retry) != nil {
			return
		}
		pause = min(2*pause, f.server.timing.last)
	}
}

// canceled is the reply by which a member ends a watch.
type canceled struct {
	reply     *pb.WatchResponse
	survivors int64 // see end
}

func (c *canceled) Error() string { return "the member canceled the watch: " + c.reply.CancelReason }

// endOf decides whether an error is the end of the feed; nil says that it may be resumed.
func (f *feed) endOf(err error, unreachable time.Duration) *end {
	var c *canceled
	switch {
	case errors.As(err, &c):
		// Who has to log in again is told so by the end of his stream, as when a member restarts: the watches themselves go on.
		if reason := c.reply.CancelReason; reason == rpctypes.ErrGRPCInvalidAuthToken.Error() || reason == rpctypes.ErrGRPCAuthOldRevision.Error() {
			return &end{err: errTokenEnded}
		}
		return &end{reply: c.reply, survivors: c.survivors}
	case f.source.leader && (isNoLeader(err) || unreachable > f.server.timing.leaderless):
		return &end{err: rpctypes.ErrGRPCNoLeader}
	case status.Code(err) == codes.Unauthenticated:
		return &end{err: errTokenEnded}
	case isRefusal(err):
		return &end{reply: &pb.WatchResponse{Header: f.server.newest.Load(), Canceled: true, CancelReason: status.Convert(err).Err().Error()}}
	}
	return nil
}

// follow opens a stream to a member and takes what it says. It always returns an error.
func (f *feed) follow() error {
	ctx, cancel := context.WithCancel(f.ctx)
	defer cancel()
	stream, err := f.server.Options.Watch.Watch(ctx)
	if err != nil {
		return err
	}
	// The last revision that was seen is asked for again: a member that is at that revision takes a watch of the next one for one that
	// has not begun, and says nothing about its progress.
	start := max(f.seen, f.floor, 1)
	if err := stream.Send(f.source.request(start)); err != nil {
		_, err = stream.Recv() // which has the reason
		return err
	}
	f.connected(&upstream{Watch_WatchClient: stream, cancel: cancel, feed: f})
	defer f.connected(nil)
	var p parts
	for {
		if err := f.waitForRoom(); err != nil {
			return err
		}
		r, err := stream.Recv()
		if err != nil {
			return err
		}
		if err := f.take(&p, r); err != nil {
			return err
		}
	}
}

func (f *feed) connected(u *upstream) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.progress.upstream = u
}

// take handles a message of the cluster.
func (f *feed) take(p *parts, r *pb.WatchResponse) error {
	f.server.learn(r.Header)
	f.mu.Lock()
	f.progress.received++
	if r.Header != nil {
		f.last = r.Header
	}
	u := f.progress.upstream
	u.hadEvents = u.hadEvents || len(r.Events) > 0
	if r.Header.GetRevision() >= u.header.GetRevision() {
		u.header = r.Header
	}
	f.mu.Unlock()
	switch {
	case r.CompactRevision > 0 && r.CompactRevision <= f.seen+1:
		// Nothing is lost: only what was asked for again is gone.
		f.floor = r.CompactRevision
		return errAgain
	case r.Canceled:
		return &canceled{reply: r, survivors: r.CompactRevision}
	case r.Created:
		if err := f.recognise(r.Header); err != nil {
			return err
		}
		return f.skipIfBehind(r.Header)
	case len(r.Events) > 0 || r.Fragment:
		batches, err := p.add(r, f.seen)
		if err != nil {
			return err
		}
		f.publish(batches)
	case r.WatchId == -1:
		f.answered(r.Header.GetRevision())
	default:
		f.notice(r.Header.GetRevision())
	}
	return nil
}

// recognise ends the feed when another cluster answers: the revisions there mean something else. Clients read everything again then, as
// after a compaction.
func (f *feed) recognise(h *pb.ResponseHeader) error {
	switch {
	case f.cluster == 0:
		f.cluster = h.GetClusterId()
	case f.cluster != h.GetClusterId():
		return &canceled{reply: &pb.WatchResponse{Header: h, Canceled: true, CompactRevision: max(h.Revision, f.seen+1)}}
	}
	return nil
}

// parts puts revisions together that come in several fragments.
type parts struct{ events []*mvccpb.Event }

// add returns the revisions above seen that are complete.
func (p *parts) add(r *pb.WatchResponse, seen int64) (batches []*batch, err error) {
	header := encodeHeader(r.Header)
	complete := func() {
		if len(p.events) > 0 && err == nil {
			var b *batch
			if b, err = newBatch(header, p.events); err == nil {
				batches = append(batches, b)
			}
		}
		p.events = p.events[:0]
	}
	for _, e := range r.Events {
		if e.Kv.GetModRevision() <= seen {
			continue
		}
		if len(p.events) > 0 && p.events[0].Kv.ModRevision != e.Kv.ModRevision {
			complete()
		}
		p.events = append(p.events, e)
	}
	if !r.Fragment {
		complete()
	}
	return batches, err
}

// full reports whether the feed is so far ahead of its readers that it waits; f.mu is held.
func (f *feed) full() bool {
	return f.late && f.front < f.history.end() && f.history.bytes >= f.server.historyBytes()
}

// waitForRoom waits for the fastest reader of a late feed. The cluster keeps what comes next until then.
func (f *feed) waitForRoom() error {
	for {
		f.mu.Lock()
		full := f.full()
		f.mu.Unlock()
		if !full {
			return nil
		}
		select {
		case <-f.room:
		case <-f.ctx.Done():
			return f.ctx.Err()
		}
	}
}
