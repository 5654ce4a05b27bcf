package watches

import (
	"context"
	"errors"
	"math"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"quoin.dev/api/rpctypes"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/proxy/internal/upstream"
)

// errRestartWatch makes the feed open a new upstream stream. errTokenExpired ends the streams of clients that must authenticate
// again.
var (
	errRestartWatch = errors.New("the watch must restart at the next revision")
	errTokenExpired = status.Error(codes.Unavailable, "the auth token has expired; log in and watch again")
)

// maxRedirects bounds the consecutive redirects of a feed. After that it probably has no other member to go to, and stays.
const maxRedirects = 3

// run keeps the upstream watch open until the feed has no readers or fails permanently.
func (f *feed) run() {
	defer f.server.open.Add(-1)
	defer f.cancel()
	defer f.narrow()
	pause, since := f.server.timing.minBackoff, time.Now()
	redirects := 0
	for {
		received := f.progress.received
		err := f.follow(redirects < maxRedirects)
		if f.ctx.Err() != nil {
			return
		}
		if f.progress.received != received {
			pause, since, redirects = f.server.timing.minBackoff, time.Now(), 0
		}
		if rpctypes.ErrorDesc(err) == rpctypes.RedirectText {
			redirects++
		}
		if status.Code(err) == codes.ResourceExhausted && f.unfragmented.Swap(false) {
			continue // the response may have had many revisions, each of which fits
		}
		if e := f.terminationFor(err, time.Since(since)); e != nil {
			f.finish(e)
			return
		}
		f.server.Logger.Debug("upstream watch failed; resuming", f.field(), zap.Int64("revision", f.seen+1), zap.Error(err))
		if sleep(f.ctx, pause, f.retry) != nil {
			return
		}
		pause = min(2*pause, f.server.timing.maxBackoff)
	}
}

// canceled wraps the response with which a member canceled a watch.
type canceled struct {
	reply          *pb.WatchResponse
	resumeRevision int64 // see termination
}

func (c *canceled) Error() string { return "the member canceled the watch: " + c.reply.CancelReason }

// terminationFor decides whether an error terminates the feed. It returns nil if the feed can resume.
func (f *feed) terminationFor(err error, unreachable time.Duration) *termination {
	var c *canceled
	switch {
	case errors.As(err, &c):
		// Fail the whole stream, as a member restart does. The client then authenticates again and resumes its watches.
		switch c.reply.CancelReason {
		case rpctypes.ErrGRPCInvalidAuthToken.Error(), rpctypes.ErrGRPCAuthOldRevision.Error(), rpctypes.ErrGRPCUserEmpty.Error():
			return &termination{err: errTokenExpired}
		}
		return &termination{reply: c.reply, resumeRevision: c.resumeRevision}
	case status.Code(err) == codes.ResourceExhausted && strings.HasPrefix(status.Convert(err).Message(), tooLargeText):
		return &termination{reply: &pb.WatchResponse{Header: f.server.newest.Load(), Canceled: true, CancelReason: status.Convert(err).Message()}}
	case f.source.leader && (isNoLeader(err) || unreachable > f.server.timing.leaderless):
		return &termination{err: rpctypes.ErrGRPCNoLeader}
	case status.Code(err) == codes.Unauthenticated:
		return &termination{err: errTokenExpired}
	case isRefusal(err):
		return &termination{reply: &pb.WatchResponse{Header: f.server.newest.Load(), Canceled: true, CancelReason: status.Convert(err).Err().Error()}}
	}
	return nil
}

// follow opens a stream to a member and handles its responses. It always returns an error.
func (f *feed) follow(acceptRedirect bool) error {
	if err := f.waitForRoom(math.MaxInt64); err != nil {
		return err
	}
	opened, err := f.waitToOpen()
	if err != nil {
		return err
	}
	defer opened()
	in := &intake{feed: f}
	defer in.release()
	ctx, cancel := context.WithCancel(upstream.WithAdmit(f.ctx, in.admit))
	defer cancel()
	if acceptRedirect {
		ctx = metadata.AppendToOutgoingContext(ctx, rpctypes.MetadataRedirectKey, "true")
	}
	stream, err := f.watchClient().Watch(ctx)
	if err != nil {
		return err
	}
	// Start at the last revision seen, not the next. A member at that revision would treat a watch of the next one as a future
	// watch, and report no progress for it.
	start := max(f.seen, f.compactRevision, 1)
	if err := stream.Send(f.source.request(start, !f.unfragmented.Load())); err != nil {
		_, err = stream.Recv() // Recv reports the cause
		return err
	}
	f.connected(&memberStream{Watch_WatchClient: stream, cancel: cancel, feed: f})
	defer f.connected(nil)
	f.limitOpening(ctx, opened)
	for {
		if err := f.waitForRoom(f.server.timing.stall); err != nil {
			return err
		}
		r, err := stream.Recv()
		if err != nil {
			return err
		}
		if err := f.handleResponse(in, r); err != nil {
			return err
		}
		if !r.Created {
			opened()
		}
		in.settle()
		if in.partial == nil && f.resizeWindow() {
			return errRestartWatch
		}
	}
}

func (f *feed) connected(u *memberStream) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.progress.upstream = u
}

// handleResponse handles one upstream response.
func (f *feed) handleResponse(in *intake, r *pb.WatchResponse) error {
	f.server.recordHeader(r.Header)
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
		// No event is lost: only revisions that the feed has already seen were compacted.
		f.compactRevision = r.CompactRevision
		return errRestartWatch
	case r.Canceled:
		return &canceled{reply: r, resumeRevision: r.CompactRevision}
	case r.Created:
		if err := f.checkClusterID(r.Header); err != nil {
			return err
		}
		signal(f.gotProgress) // a pending progress request need not wait for its next retry
		return f.skipIfBehind(r.Header)
	case len(r.Events) > 0 || r.Fragment:
		batches, err := in.add(r, f.seen)
		if err != nil {
			return err
		}
		f.publish(batches)
	case r.WatchId == -1:
		f.handleProgress(r.Header.GetRevision())
	default:
		f.notice(r.Header.GetRevision())
	}
	return nil
}

// checkClusterID ends the feed if a different cluster responds, because its revisions are unrelated. Clients then read everything
// again, as after a compaction.
func (f *feed) checkClusterID(h *pb.ResponseHeader) error {
	switch {
	case f.cluster == 0:
		f.cluster = h.GetClusterId()
	case f.cluster != h.GetClusterId():
		return &canceled{reply: &pb.WatchResponse{Header: h, Canceled: true, CompactRevision: max(h.Revision, f.seen+1)}}
	}
	return nil
}

// full reports whether the feed is so far ahead of its readers that it waits; f.mu is held.
func (f *feed) full() bool {
	evicted := f.front < f.history.first
	return f.catchUp && f.front < f.history.end() && (evicted || f.history.bytes >= f.server.historyBytes())
}

// paused reports whether the feed does not read its stream, so that its member is not to blame for the silence; f.mu is held.
func (f *feed) paused() bool { return f.starved || f.full() }

// waitForRoom blocks a full catch-up feed until its fastest reader advances. After the timeout it returns errRestartWatch, since
// an upstream stream that is not read holds memory here and at the member.
func (f *feed) waitForRoom(timeout time.Duration) error {
	for {
		f.mu.Lock()
		full := f.full()
		f.mu.Unlock()
		if !full {
			return nil
		}
		select {
		case <-f.room:
		case <-time.After(timeout):
			return errRestartWatch
		case <-f.ctx.Done():
			return f.ctx.Err()
		}
	}
}

// current reports whether the feed receives events as they happen.
func (f *feed) current() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return !f.catchUp || f.caughtUp
}

// maxOpening bounds the catch-up feeds that await their first events. Each receives a flow-control window before it is admitted.
const maxOpening = 64

// waitToOpen returns when the feed may open its stream. Unless there is an error, the caller must call opened at least once.
func (f *feed) waitToOpen() (opened func(), err error) {
	if f.current() {
		return func() {}, nil
	}
	select {
	case f.server.opening <- struct{}{}:
		return sync.OnceFunc(func() { <-f.server.opening }), nil
	case <-f.ctx.Done():
		return nil, f.ctx.Err()
	}
}

// limitOpening calls opened after timing.stall, so that long scans of the history do not block other feeds. A feed that waits for
// memory keeps its place, because its window is full.
func (f *feed) limitOpening(ctx context.Context, opened func()) {
	time.AfterFunc(f.server.timing.stall, func() {
		f.mu.Lock()
		starved := f.starved
		f.mu.Unlock()
		if starved && ctx.Err() == nil {
			f.limitOpening(ctx, opened)
			return
		}
		opened()
	})
}
