package watches

import (
	"context"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"

	"quoin.dev/proxy/internal/upstream"
)

// checkKey holds the inputs of a check. start is nonzero only for an invalid request.
type checkKey struct {
	source
	start int64
}

// checkResult is the cluster's decision on a new watcher.
type checkResult struct {
	header *pb.ResponseHeader // with the revision of the cluster
	// refusal is the member's response if it rejects the watcher, and nil otherwise.
	refusal *pb.WatchResponse
}

// startCheck starts the check of a new watcher. Identical watchers that arrive while a check is in flight share the next one.
// It waits while the checks fill their memory. An error fails the whole stream.
func (s *Server) startCheck(ctx context.Context, md metadata.MD, k checkKey) (*upstream.Call[checkResult], error) {
	var leaderless <-chan time.Time
	if k.leader {
		leaderless = time.After(s.timing.leaderless)
	}
	select {
	case s.checkSlots <- struct{}{}:
	case <-leaderless:
		return nil, rpctypes.ErrGRPCNoLeader
	case <-ctx.Done():
		return nil, rpctypes.ErrGRPCWatchCanceled
	}
	call := s.checks.Start(metadata.NewOutgoingContext(s.ctx, md), k, func(ctx context.Context) (checkResult, error) {
		return s.check(ctx, k)
	})
	if _, shared := s.slotted.LoadOrStore(call, nil); shared {
		<-s.checkSlots
		return call, nil
	}
	call.After(func() {
		s.slotted.Delete(call)
		<-s.checkSlots
	})
	return call, nil
}

// check asks the cluster whether the caller may watch a source, and for the current revision. A watcher without a start revision
// must receive every event after the create response, and none that was acknowledged before its request. check retries until ctx
// ends. An error fails the whole stream.
func (s *Server) check(ctx context.Context, k checkKey) (checkResult, error) {
	begun := time.Now()
	for pause := s.timing.minBackoff; ; pause = min(2*pause, s.timing.maxBackoff) {
		c, err := s.checkOnce(ctx, k)
		switch {
		case err == nil:
			return c, nil
		case k.leader && (isNoLeader(err) || time.Since(begun) > s.timing.leaderless):
			return checkResult{}, rpctypes.ErrGRPCNoLeader
		}
		if err := sleep(ctx, pause, nil); err != nil {
			return checkResult{}, err
		}
	}
}

func (s *Server) checkOnce(ctx context.Context, k checkKey) (checkResult, error) {
	if k.start < 0 || k.empty() {
		return s.probe(ctx, k)
	}
	r := &pb.RangeRequest{Key: []byte(k.key), RangeEnd: []byte(k.end), CountOnly: true}
	header, err := s.revision(ctx, r)
	if err != nil && !isRefusal(err) {
		// A watch needs no quorum, so fall back to a serializable read.
		r.Serializable = true
		header, err = s.revision(ctx, r)
	}
	if err != nil && isRefusal(err) {
		return s.probe(ctx, k)
	}
	s.recordHeader(header)
	return checkResult{header: header}, err
}

func (s *Server) revision(ctx context.Context, r *pb.RangeRequest) (*pb.ResponseHeader, error) {
	ctx, cancel := context.WithTimeout(ctx, s.timing.check)
	defer cancel()
	answer, err := s.KV.Range(ctx, r)
	return answer.GetHeader(), err
}

// probe sends a member a create request that it will probably reject, to get the member's own response.
func (s *Server) probe(ctx context.Context, k checkKey) (checkResult, error) {
	ctx, cancel := context.WithTimeout(ctx, s.timing.silence)
	defer cancel()
	stream, err := s.Options.Watch.Watch(ctx)
	if err != nil {
		return checkResult{}, err
	}
	if err := stream.Send(k.request(k.start, false)); err != nil {
		_, err = stream.Recv() // Recv reports the cause
		return checkResult{}, err
	}
	r, err := stream.Recv()
	if err != nil {
		return checkResult{}, err
	}
	s.recordHeader(r.Header)
	if !r.Canceled {
		return checkResult{header: r.Header}, nil
	}
	return checkResult{header: r.Header, refusal: r}, nil
}

// isRefusal reports whether the cluster understood the request and rejected it.
func isRefusal(err error) bool {
	switch status.Code(err) {
	case codes.PermissionDenied, codes.Unauthenticated, codes.InvalidArgument, codes.FailedPrecondition, codes.Unimplemented:
		return true
	}
	return false
}

func isNoLeader(err error) bool { return rpctypes.Error(err) == rpctypes.ErrNoLeader }

// sleep waits for d or for a signal on early. It returns the context's error if ctx ends first.
func sleep(ctx context.Context, d time.Duration, early <-chan struct{}) error {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-early:
	case <-ctx.Done():
		return ctx.Err()
	}
	return nil
}
