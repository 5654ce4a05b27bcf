package jsonapi

import (
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/internal/limits/budget"
)

// drainTimeout bounds how long a call waits for outstanding responses after a request message fails to decode.
const drainTimeout = 5 * time.Second

var (
	errNoMessage    = errors.New("the request body contains no message")
	errEmptyMessage = errors.New("the message must contain create_request, cancel_request or progress_request")
)

// call is a client-streaming request. The generated handlers decode its messages in a separate goroutine and discard decoding
// errors, so the client would hang forever. call delivers the error on the response stream, after the responses to earlier
// messages.
type call struct {
	cancel context.CancelFunc // cancels the gRPC stream to the member

	staysOpen bool // the member keeps the stream open after the client's last message

	mu         sync.Mutex // guards the rest
	sent       int        // messages forwarded
	unanswered int        // outstanding responses, for messages that always get one
	err        error      // a gRPC status: why decoding stopped
}

type callKey struct{}

// newCall returns a call and its context. Canceling the call does not cancel ctx.
func newCall(ctx context.Context) (context.Context, *call) {
	c := &call{}
	ctx, c.cancel = context.WithCancel(ctx)
	return context.WithValue(ctx, callKey{}, c), c
}

// fail cancels the call because a message cannot be decoded.
func (c *call) fail(err error) {
	c.mu.Lock()
	if c.err == nil && errors.Is(err, budget.ErrBusy) {
		c.err = err
	} else if c.err == nil {
		c.err = status.Error(codes.InvalidArgument, err.Error())
	}
	wait := c.unanswered > 0
	c.mu.Unlock()
	if wait {
		time.AfterFunc(drainTimeout, c.cancel)
	} else {
		c.cancel()
	}
}

// onEOF handles the end of the request body. It fails a watch without any message, which would never get a response.
func (c *call) onEOF() {
	c.mu.Lock()
	empty := c.sent == 0
	c.mu.Unlock()
	if empty && c.staysOpen {
		c.fail(errNoMessage)
	}
}

func (c *call) sending(message any) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	answered := true
	if m, ok := message.(*pb.WatchRequest); ok {
		if m.GetRequestUnion() == nil && c.sent == 0 { // the create_request wrapper is probably missing
			return errEmptyMessage
		}
		_, answered = m.GetRequestUnion().(*pb.WatchRequest_CreateRequest)
	}
	c.sent++
	if answered {
		c.unanswered++
	}
	return nil
}

func (c *call) received(message any) {
	if m, ok := message.(*pb.WatchResponse); ok && !m.GetCreated() {
		return
	}
	c.mu.Lock()
	c.unanswered--
	last := c.err != nil && c.unanswered <= 0
	c.mu.Unlock()
	if last {
		c.cancel()
	}
}

// reason returns the message error that ended the call, or err if there was none.
func (c *call) reason(err error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil {
		return c.err
	}
	return err
}

// interceptCall is a grpc.StreamClientInterceptor.
func interceptCall(ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer, o ...grpc.CallOption) (grpc.ClientStream, error) {
	stream, err := open(ctx, desc, conn, method, o...)
	if c, ok := ctx.Value(callKey{}).(*call); ok && err == nil && desc.ClientStreams {
		c.staysOpen = method == pb.Watch_Watch_FullMethodName // the handler reads the first message after this
		return &callStream{stream, c}, nil
	}
	return stream, err
}

// callStream is the stream of a call to the member.
type callStream struct {
	grpc.ClientStream
	call *call
}

// Header implements grpc.ClientStream. An error here becomes an ordinary error response with an HTTP status.
func (s *callStream) Header() (metadata.MD, error) {
	md, err := s.ClientStream.Header()
	if md == nil {
		err = s.call.reason(err)
	}
	return md, err
}

// SendMsg implements grpc.ClientStream.
func (s *callStream) SendMsg(m any) error {
	if err := s.call.sending(m); err != nil {
		s.call.fail(err)
		return err
	}
	return s.ClientStream.SendMsg(m)
}

// RecvMsg implements grpc.ClientStream.
func (s *callStream) RecvMsg(m any) error {
	err := s.ClientStream.RecvMsg(m)
	if err == nil {
		s.call.received(m)
		return nil
	}
	return s.call.reason(err)
}

// streamBody is the body of a call.
type streamBody struct {
	io.ReadCloser
	call  *call
	relay *relay // nil unless the messages are charged as they are read
}
