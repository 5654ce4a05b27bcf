package keys

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"
	"time"

	"google.golang.org/grpc"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/mvccpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/client"
	"quoin.dev/pkg/sleep"
)

// This file reads the history of a range. Only a watch shows deletions. It uses the stream itself, because client.Watcher has
// no size limit of its own, and queues responses. It asks for no fragments: etcd splits a response in quadratic time, which
// takes it minutes for 200,000 small events.

const (
	// progressInterval is how often a watch asks how far it has come. A member responds only once the watch has caught up.
	progressInterval = 50 * time.Millisecond
	// historyTimeout is long because a member may read its whole history before it finds an event.
	historyTimeout = 2 * time.Minute

	// anyResponse and smallResponse limit a response, in bytes. The second is for a scan that its caller can do without.
	anyResponse   = math.MaxInt32
	smallResponse = 8 << 20
)

var (
	errHistoryStalled = fmt.Errorf("the watch that reads the history received nothing for %v; connect to a member instead of a proxy", historyTimeout)
	errScanDone       = errors.New("the scan is complete")
)

// A follower is one pass through the history.
type follower struct {
	store       *Store
	keys        Range
	deletesOnly bool
	maxBytes    int // of a response
	// event gets each event once, in order.
	event func(*mvccpb.Event) error
	// reached gets the revision up to which all events were delivered. An error ends the pass.
	reached func(revision int64) error
	// compacted gets the oldest available revision if the next one is compacted. The pass continues there, unless it returns an error.
	compacted func(oldest int64) error

	next int64 // the first revision that was not delivered
}

// run follows the history until ctx is done or a callback fails. It resumes after a lost connection.
func (f *follower) run(ctx context.Context) error {
	for attempt := 1; ; attempt++ {
		responded, err := f.watch(ctx)
		if responded {
			attempt = 1
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err == nil { // it continues after a compaction
			continue
		}
		if !pauseForRetry(ctx, err, attempt) {
			return err
		}
	}
}

func (f *follower) watch(ctx context.Context) (responded bool, err error) {
	if _, err := f.store.Head(ctx, f.keys); err != nil { // waits for a member, and renews an expired token
		return false, err
	}
	ctx, cancel := context.WithCancel(client.WithRequireLeader(ctx))
	defer cancel()
	stream, err := pb.NewWatchClient(f.store.Client.ActiveConnection()).Watch(ctx, grpc.MaxCallRecvMsgSize(f.maxBytes))
	if err != nil {
		return false, err
	}
	create := &pb.WatchCreateRequest{Key: []byte(f.keys.Key), RangeEnd: []byte(f.keys.End), StartRevision: f.next}
	if f.deletesOnly {
		create.Filters = []pb.WatchCreateRequest_FilterType{pb.WatchCreateRequest_NOPUT}
	}
	go func() { // Recv reports why a Send failed
		request := &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}}
		for stream.Send(request) == nil && sleep.For(ctx, progressInterval) == nil {
			request = &pb.WatchRequest{RequestUnion: &pb.WatchRequest_ProgressRequest{ProgressRequest: &pb.WatchProgressRequest{}}}
		}
	}()
	for created := false; ; responded = true {
		resp, err := stream.Recv()
		switch {
		case errors.Is(err, io.EOF):
			return responded, rpctypes.ErrStopped
		case err != nil:
			return responded, err
		case resp.CompactRevision != 0:
			f.next = resp.CompactRevision
			return true, f.compacted(resp.CompactRevision)
		case resp.Canceled && strings.Contains(resp.CancelReason, rpctypes.ErrPermissionDenied.Error()):
			return true, rpctypes.ErrPermissionDenied
		case resp.Canceled:
			return true, fmt.Errorf("cannot read the history: %s", resp.CancelReason)
		case !created: // until etcd has confirmed the watch, it holds back events, but not progress reports
			created = resp.Created
			continue
		}
		if err := f.deliver(resp); err != nil {
			return true, err
		}
	}
}

// deliver passes on a response, which has whole revisions, or else reports progress.
func (f *follower) deliver(resp *pb.WatchResponse) error {
	f.store.Read.Add(int64(len(resp.Events)))
	for _, e := range resp.Events {
		if err := f.event(e); err != nil {
			return err
		}
		f.next = e.Kv.ModRevision + 1
	}
	if len(resp.Events) == 0 {
		f.next = max(f.next, resp.Header.GetRevision()+1)
	}
	return f.reached(f.next - 1)
}

// scan calls visit for the events of a range in some revisions, which must exist. It skips those that are compacted, and
// returns the first revision after them, or revisions.First.
func (s *Store) scan(ctx context.Context, r Range, revisions Span, maxBytes int, visit func(*mvccpb.Event) error) (first int64, err error) {
	if first = revisions.First; first > revisions.Last {
		return first, nil
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stalled := time.AfterFunc(historyTimeout, func() { cancel(errHistoryStalled) })
	defer stalled.Stop()
	reached := func(revision int64) error {
		if revision >= revisions.Last {
			return errScanDone
		}
		stalled.Reset(historyTimeout)
		return nil
	}
	f := follower{store: s, keys: r, maxBytes: maxBytes, next: first, reached: reached}
	f.event = func(e *mvccpb.Event) error {
		if e.Kv.ModRevision > revisions.Last {
			return errScanDone
		}
		return visit(e)
	}
	f.compacted = func(oldest int64) error {
		first = oldest
		return reached(oldest - 1)
	}
	if err := f.run(ctx); err != errScanDone {
		return first, err
	}
	return first, nil
}
