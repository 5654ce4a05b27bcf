package greedy

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"net"
	"net/url"
	"strconv"
	"sync"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const (
	// initialWindowBytes, frameBytes and headerTableBytes are the defaults of RFC 9113, section 6.5.2, which gRPC keeps.
	initialWindowBytes = 65535
	frameBytes         = 16 << 10
	headerTableBytes   = 4096
	// grantBytes is the receive window of a connection, and of a stream that is read. Half of it is granted again when it is used.
	grantBytes      = 1 << 30
	readBufferBytes = 64 << 10
	// writeTimeout closes a connection that the server does not read.
	writeTimeout = time.Minute
)

// errUnprocessed means that the connection was closing, and the server did not process the call.
var errUnprocessed = status.Error(codes.Unavailable, "the connection was closing")

// conn is an HTTP/2 connection that carries gRPC calls. It discards response data as it arrives, unless a call keeps it.
type conn struct {
	socket net.Conn
	tally  *tally

	// writing is a semaphore that guards the fields below it. It is acquired before mu.
	writing chan struct{}
	out     *bufio.Writer
	framer  *http2.Framer // only the read loop reads frames
	encoder *hpack.Encoder
	header  bytes.Buffer
	nextID  uint32

	mu           sync.Mutex // guards the fields below, and the mutable fields of the streams
	streams      map[uint32]*stream
	window       int // bytes that the server accepts on the connection
	streamWindow int // bytes that it accepts on a new stream
	freeStreams  int // calls that may still start
	maxStreams   int
	changed      chan struct{} // closed and replaced when a window or freeStreams grows
	err          error         // why no call may start
}

// dial opens a connection that is closed when life is done.
func dial(ctx, life context.Context, endpoint string, t *tally) (*conn, error) {
	socket, err := new(net.Dialer).DialContext(ctx, "tcp", endpoint)
	if err != nil {
		return nil, status.Error(codes.Unavailable, err.Error())
	}
	const unlimited = 1 << 30
	c := &conn{
		socket: socket, tally: t, writing: make(chan struct{}, 1), out: bufio.NewWriterSize(socket, 2*frameBytes), nextID: 1,
		streams: map[uint32]*stream{}, window: initialWindowBytes, streamWindow: initialWindowBytes,
		freeStreams: unlimited, maxStreams: unlimited, changed: make(chan struct{}),
	}
	c.encoder = hpack.NewEncoder(&c.header)
	c.framer = http2.NewFramer(c.out, bufio.NewReaderSize(socket, readBufferBytes))
	c.framer.ReadMetaHeaders = hpack.NewDecoder(headerTableBytes, nil)
	c.framer.SetMaxReadFrameSize(frameBytes)
	c.framer.SetReuseFrames()
	err = c.write(ctx, func() error {
		_, err := c.out.WriteString(http2.ClientPreface)
		return errors.Join(err, c.framer.WriteSettings(), c.framer.WriteWindowUpdate(0, grantBytes))
	})
	if err != nil {
		c.close(err)
		return nil, err
	}
	release := context.AfterFunc(life, func() { c.close(life.Err()) })
	go func() {
		c.close(c.read())
		release()
	}()
	return c, nil
}

// write sends the frames that fn writes.
func (c *conn) write(ctx context.Context, fn func() error) error {
	select {
	case c.writing <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { <-c.writing }()
	if err := errors.Join(c.socket.SetWriteDeadline(time.Now().Add(writeTimeout)), fn(), c.out.Flush()); err != nil {
		return c.close(err)
	}
	return nil
}

// writeLater is write for callers that must not block. An error closes the connection.
func (c *conn) writeLater(fn func() error) { go c.write(context.Background(), fn) }

// close fails all calls, and returns their error.
func (c *conn) close(cause error) error {
	defer c.socket.Close() // last, or the read loop would report the closing as the cause
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err == nil {
		c.err = status.Errorf(codes.Unavailable, "connection closed: %v", cause)
	}
	for _, s := range c.streams {
		c.finish(s, c.err)
	}
	c.notify()
	return c.err
}

func (c *conn) usable() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.err == nil
}

// notify wakes the calls that wait for a window or a stream. The caller holds mu.
func (c *conn) notify() {
	close(c.changed)
	c.changed = make(chan struct{})
}

// finish completes a call. The caller holds mu.
func (c *conn) finish(s *stream, err error) {
	delete(c.streams, s.id)
	s.err = err
	close(s.done)
}

// read handles frames until the connection fails.
func (c *conn) read() error {
	for received := 0; ; {
		frame, err := c.framer.ReadFrame()
		if err != nil {
			return err
		}
		if _, isData := frame.(*http2.DataFrame); isData {
			c.consume(0, &received, frame)
		}
		c.mu.Lock()
		if id := frame.Header().StreamID; id == 0 {
			c.handle(frame)
		} else if s := c.streams[id]; s != nil {
			c.handleStream(s, frame)
		}
		c.mu.Unlock()
	}
}

// consume adds a frame to the used part of a receive window, and renews the window when half of it is used.
func (c *conn) consume(id uint32, used *int, frame http2.Frame) {
	if *used += int(frame.Header().Length); *used >= grantBytes/2 {
		*used -= grantBytes / 2
		c.writeLater(func() error { return c.framer.WriteWindowUpdate(id, grantBytes/2) })
	}
}

// handle processes a frame of the connection. The caller holds mu.
func (c *conn) handle(frame http2.Frame) {
	switch f := frame.(type) {
	case *http2.SettingsFrame:
		if !f.IsAck() {
			c.applySettings(f)
			c.writeLater(c.framer.WriteSettingsAck)
		}
	case *http2.PingFrame:
		if data := f.Data; !f.IsAck() {
			c.writeLater(func() error { return c.framer.WritePing(true, data) })
		}
	case *http2.WindowUpdateFrame:
		c.window += int(f.Increment)
	case *http2.GoAwayFrame:
		c.err = status.Errorf(codes.Unavailable, "the server sent GOAWAY: %v %s", f.ErrCode, f.DebugData())
		for id, s := range c.streams {
			if id > f.LastStreamID {
				c.finish(s, errUnprocessed)
			}
		}
	}
	c.notify()
}

func (c *conn) applySettings(f *http2.SettingsFrame) {
	if size, ok := f.Value(http2.SettingInitialWindowSize); ok {
		for _, s := range c.streams {
			s.window += int(size) - c.streamWindow
		}
		c.streamWindow = int(size)
	}
	if n, ok := f.Value(http2.SettingMaxConcurrentStreams); ok {
		limit := int(min(n, 1<<30))
		c.freeStreams, c.maxStreams = c.freeStreams+limit-c.maxStreams, limit
	}
}

// handleStream processes a frame of a call. The caller holds mu.
func (c *conn) handleStream(s *stream, frame http2.Frame) {
	switch f := frame.(type) {
	case *http2.DataFrame:
		c.receive(s, f)
	case *http2.MetaHeadersFrame:
		if f.StreamEnded() {
			c.finish(s, statusOf(f))
		}
	case *http2.WindowUpdateFrame:
		s.window += int(f.Increment)
		c.notify()
	case *http2.RSTStreamFrame:
		if f.ErrCode == http2.ErrCodeRefusedStream || f.ErrCode == http2.ErrCodeEnhanceYourCalm {
			c.finish(s, status.Errorf(codes.ResourceExhausted, "the server refused the stream: %v", f.ErrCode))
		} else {
			c.finish(s, status.Errorf(codes.Internal, "the server reset the stream: %v", f.ErrCode))
		}
	}
}

// receive processes response data. The caller holds mu.
func (c *conn) receive(s *stream, f *http2.DataFrame) {
	switch s.mode {
	case keep:
		if len(s.body) < maxKeptBytes {
			s.body = append(s.body, f.Data()...)
		}
	case discard:
		c.tally.bytes.Add(int64(f.Length))
		c.consume(s.id, &s.received, f)
	case stall:
		c.tally.bytes.Add(int64(f.Length))
		if s.received += int(f.Length); f.Length > 0 && s.received == initialWindowBytes {
			c.tally.stalled.Add(1)
		}
	}
}

// statusOf returns the error in the trailers of a call.
func statusOf(trailers *http2.MetaHeadersFrame) error {
	code, message := codes.Unknown, ""
	for _, field := range trailers.Fields {
		switch field.Name {
		case "grpc-status":
			if n, err := strconv.ParseUint(field.Value, 10, 32); err == nil {
				code = codes.Code(n)
			}
		case "grpc-message":
			var err error
			if message, err = url.PathUnescape(field.Value); err != nil {
				message = field.Value
			}
		}
	}
	return status.Error(code, message)
}
