package client

import (
	"context"
	"errors"
	"io"

	"google.golang.org/grpc"

	pb "quoin.dev/api/etcdserverpb"
)

// GetStream is the result of KV.GetStream, in parts. All parts are of one revision.
type GetStream struct {
	ctx     context.Context
	inner   context.Context // canceled by Close
	cancel  context.CancelFunc
	open    func() (grpc.ServerStreamingClient[pb.RangeStreamResponse], error)
	remote  grpc.ServerStreamingClient[pb.RangeStreamResponse]
	retrier retrier
	arrived bool // a part has been received
	done    bool // the last part or an error has been received
}

func (k *kv) GetStream(ctx context.Context, key string, opts ...OpOption) (*GetStream, error) {
	request := OpGet(key, opts...).rangeRequest()
	inner, cancel := context.WithCancel(ctx)
	s := &GetStream{
		ctx: ctx, inner: inner, cancel: cancel, retrier: k.c.newRetrier(inner, pb.KV_RangeStream_FullMethodName),
		open: func() (grpc.ServerStreamingClient[pb.RangeStreamResponse], error) {
			return k.remote.RangeStream(inner, request)
		},
	}
	var err error
	if s.remote, err = s.open(); err != nil {
		cancel()
		return nil, ContextError(ctx, err)
	}
	return s, nil
}

// Recv returns the next part, or io.EOF after the last one. Header, Count and More are set in the last part only.
//
// A stream that fails before its first part is retried on another member. A later failure cannot be retried, because only the
// last part carries the revision of the read.
func (s *GetStream) Recv() (*GetResponse, error) {
	if err := s.inner.Err(); err != nil && !s.done {
		return nil, ContextError(s.inner, err) // drop the parts that were buffered before Close
	}
	part, err := s.remote.Recv()
	for err != nil && !s.arrived && !errors.Is(err, io.EOF) && s.retrier.shouldRetry(err, true) {
		if s.remote, err = s.open(); err == nil {
			part, err = s.remote.Recv()
		}
	}
	if err != nil {
		s.done = true
		s.cancel()
		if errors.Is(err, io.EOF) {
			return nil, io.EOF
		}
		return nil, ContextError(s.ctx, err)
	}
	s.arrived = true
	if part.RangeResponse == nil {
		return &GetResponse{}, nil
	}
	return part.RangeResponse, nil
}

// Close cancels the stream. It may be called at any time and more than once.
func (s *GetStream) Close() { s.cancel() }
