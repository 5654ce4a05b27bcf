package greedy

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
	"google.golang.org/protobuf/proto"
)

const (
	// prefixBytes precede each gRPC message: a compression flag and the length.
	prefixBytes = 5
	// maxKeptBytes bounds a response that is decoded.
	maxKeptBytes = 1 << 20
)

// mode is what a client does with a response.
type mode int

const (
	discard mode = iota // read and drop it
	keep                // read and return it
	stall               // never read it: the stream's flow-control window fills up and is not renewed
)

// request is an encoded call. It is immutable, so all clients of a load share one.
type request struct {
	method  string
	payload []byte
	mode    mode
	// leaveOpen keeps the client's side of the stream open, as a watch needs.
	leaveOpen bool
}

func newRequest(method string, m proto.Message, mode mode) request {
	payload, err := proto.MarshalOptions{}.MarshalAppend(make([]byte, prefixBytes), m)
	if err != nil {
		panic(fmt.Sprintf("greedy: encode a request for %s: %v", method, err)) // all requests are built in this package
	}
	binary.BigEndian.PutUint32(payload[1:], uint32(len(payload)-prefixBytes))
	return request{method: method, payload: payload, mode: mode}
}

// stream is a call in progress. err and body are final once done is closed.
type stream struct {
	id       uint32
	mode     mode
	window   int // bytes that the server accepts
	received int // bytes since the receive window was renewed
	body     []byte
	err      error
	done     chan struct{}
}

// call sends a request and waits for its status. It returns the response if the request keeps it.
func (c *conn) call(ctx context.Context, r request) ([]byte, error) {
	s := &stream{mode: r.mode, done: make(chan struct{})}
	err := c.await(ctx, s, func() bool {
		if c.freeStreams <= 0 && c.err == nil {
			return false
		}
		c.freeStreams--
		return true
	})
	if err != nil {
		return nil, err
	}
	complete := false
	defer func() { c.release(s, complete) }()
	if err := c.write(ctx, func() error { return c.open(s, r.method) }); err != nil {
		return nil, err
	}
	sent, err := c.send(ctx, s, r)
	if err != nil {
		return nil, err
	}
	select {
	case <-s.done:
		complete = sent && !r.leaveOpen
		return s.body, s.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// await calls ready, with mu held, until it returns true or the call is finished.
func (c *conn) await(ctx context.Context, s *stream, ready func() bool) error {
	for {
		c.mu.Lock()
		ok, changed := ready(), c.changed
		c.mu.Unlock()
		if ok {
			return nil
		}
		select {
		case <-changed:
		case <-s.done:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// open registers a stream and writes its headers. The caller holds the write semaphore, since IDs must reach the server in order.
func (c *conn) open(s *stream, method string) error {
	c.mu.Lock()
	if c.err != nil {
		c.finish(s, errUnprocessed)
		c.mu.Unlock()
		return nil
	}
	s.id, s.window = c.nextID, c.streamWindow
	c.streams[s.id] = s
	c.mu.Unlock()
	c.nextID += 2
	c.header.Reset()
	for _, field := range [][2]string{
		{":method", "POST"}, {":scheme", "http"}, {":path", method}, {":authority", c.socket.RemoteAddr().String()},
		{"content-type", "application/grpc"}, {"te", "trailers"},
	} {
		if err := c.encoder.WriteField(hpack.HeaderField{Name: field[0], Value: field[1]}); err != nil {
			return err
		}
	}
	err := c.framer.WriteHeaders(http2.HeadersFrameParam{StreamID: s.id, BlockFragment: c.header.Bytes(), EndHeaders: true})
	if err != nil || s.mode == stall {
		return err
	}
	return c.framer.WriteWindowUpdate(s.id, grantBytes)
}

// send writes the payload one frame at a time, so that the calls of a connection take turns. It returns false if the call was
// finished first.
func (c *conn) send(ctx context.Context, s *stream, r request) (sent bool, err error) {
	for rest := r.payload; len(rest) > 0; {
		n := 0
		err := c.await(ctx, s, func() bool {
			if c.streams[s.id] != s {
				return true
			}
			n = max(min(len(rest), frameBytes, c.window, s.window), 0)
			c.window, s.window = c.window-n, s.window-n
			return n > 0
		})
		if n == 0 {
			return false, err
		}
		if err := c.write(ctx, func() error { return c.framer.WriteData(s.id, n == len(rest) && !r.leaveOpen, rest[:n]) }); err != nil {
			c.mu.Lock()
			c.window += n
			c.mu.Unlock()
			return false, err
		}
		rest = rest[n:]
	}
	return true, nil
}

// release frees a stream, and resets it unless both sides have closed it.
func (c *conn) release(s *stream, complete bool) {
	free := func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.streams, s.id)
		c.freeStreams++
		c.notify()
	}
	if complete || s.id == 0 {
		free()
		return
	}
	c.writeLater(func() error {
		defer free()
		return c.framer.WriteRSTStream(s.id, http2.ErrCodeCancel)
	})
}

// channel is a connection that is dialed again after it fails, as a gRPC channel is. Clients may share it.
type channel struct {
	life     context.Context // closes the connection
	endpoint string
	tally    *tally
	current  chan *conn // holds one value, which is nil before the first call; a caller takes it while dialing
}

func newChannel(life context.Context, endpoint string, t *tally) *channel {
	ch := &channel{life: life, endpoint: endpoint, tally: t, current: make(chan *conn, 1)}
	ch.current <- nil
	return ch
}

// call repeats a request once if the server did not process it, as the gRPC library does.
func (ch *channel) call(ctx context.Context, r request) ([]byte, error) {
	response, err := ch.callOnce(ctx, r)
	if errors.Is(err, errUnprocessed) {
		return ch.callOnce(ctx, r)
	}
	return response, err
}

func (ch *channel) callOnce(ctx context.Context, r request) (response []byte, err error) {
	var c *conn
	select {
	case c = <-ch.current:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if c == nil || !c.usable() {
		c, err = dial(ctx, ch.life, ch.endpoint, ch.tally)
	}
	ch.current <- c
	if err != nil {
		return nil, err
	}
	return c.call(ctx, r)
}

// invoke makes a call with one small response, and decodes it.
func (ch *channel) invoke(ctx context.Context, method string, in, out proto.Message) error {
	body, err := ch.call(ctx, newRequest(method, in, keep))
	if err != nil {
		return err
	}
	if len(body) < prefixBytes {
		return errors.New("the server sent no response message")
	}
	return proto.Unmarshal(body[prefixBytes:], out)
}
