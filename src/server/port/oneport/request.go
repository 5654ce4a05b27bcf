package oneport

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

const (
	// sniffMaxBytes limits what an HTTP/2 client may send up to and including its first request. A connection that exceeds it
	// stays with the gRPC server, which has its own limits.
	sniffMaxBytes = 64 << 10
	// frameMaxBytes is HTTP/2's initial maximum frame size.
	frameMaxBytes = 16 << 10
	// tableBytes is the initial size of the HPACK dynamic table.
	tableBytes = 4 << 10
)

// undecidedConn is an HTTP/2 connection that the gRPC server handles provisionally, until the first request arrives.
//
// gRPC reads it frame by frame. If the first request is a gRPC client's, the connection becomes a passthrough. Otherwise gRPC reads EOF, its
// later calls have no effect, and the client's frames are replayed to the HTTP server. By then the client and gRPC have exchanged
// SETTINGS and may have acknowledged them; handoffConn compensates for that. The HTTP server acknowledges the frames that gRPC has
// not.
type undecidedConn struct {
	net.Conn
	http *Listener

	// Only the reading goroutine uses these fields.
	in        *bufio.Reader
	frames    *http2.Framer // reads from in, and leaves the bytes in frame
	frame     bytes.Buffer  // the bytes of the frame that was read last
	ready     []byte        // what Read returns next
	replay    []byte        // bytes to replay to the HTTP server
	bytesRead int           // bytes read before the first request
	pings     [][]byte      // PING frames passed to gRPC, acknowledged or not
	acks      int           // SETTINGS that the client has acknowledged
	shared    bool          // see sharedSettings
	drained   bool          // decided for gRPC, and in has no buffered bytes

	grpc      atomic.Bool  // decided: gRPC
	handedOff atomic.Bool  // decided: HTTP
	mu        sync.Mutex   // held during writes while undecided, so that a handoff happens between two writes
	sent      frameCounter // frames that gRPC has sent. Guarded by mu
}

func newUndecidedConn(conn net.Conn, http *Listener) *undecidedConn {
	c := &undecidedConn{Conn: conn, http: http, in: bufio.NewReader(conn)}
	c.frames = http2.NewFramer(nil, io.TeeReader(c.in, &c.frame))
	c.frames.SetMaxReadFrameSize(frameMaxBytes)
	c.frames.ReadMetaHeaders = hpack.NewDecoder(tableBytes, nil)
	c.frames.MaxHeaderListSize = sniffMaxBytes
	return c
}

func (c *undecidedConn) tlsState() *tls.ConnectionState { return stateOf(c.Conn) }

// Read implements net.Conn.
func (c *undecidedConn) Read(p []byte) (int, error) {
	for {
		if len(c.ready) > 0 {
			n := copy(p, c.ready)
			c.ready = c.ready[n:]
			return n, nil
		}
		if c.drained {
			return c.Conn.Read(p)
		}
		if c.grpc.Load() {
			if c.in.Buffered() > 0 {
				return c.in.Read(p[:min(len(p), c.in.Buffered())])
			}
			c.drained, c.in, c.frames, c.frame, c.replay, c.pings = true, nil, nil, bytes.Buffer{}, nil, nil
			continue
		}
		if err := c.sniff(); err != nil {
			return 0, err
		}
	}
}

// sniff reads the preface or the next frame, and chooses the server if the frame starts a request. An error ends the connection
// for gRPC.
func (c *undecidedConn) sniff() error {
	c.frame.Reset()
	if c.bytesRead == 0 {
		preface := make([]byte, len(http2.ClientPreface))
		n, err := io.ReadFull(c.in, preface)
		c.ready, c.bytesRead = preface[:n], n
		c.replay = append(c.replay, c.ready...)
		if string(c.ready) != http2.ClientPreface {
			c.grpc.Store(true) // let gRPC report the error
		}
		return ignoreIf(n > 0, err)
	}
	frame, err := c.frames.ReadFrame()
	c.ready = c.frame.Bytes()
	c.bytesRead += c.frame.Len()
	if err != nil {
		c.grpc.Store(true)
		return ignoreIf(c.frame.Len() > 0, err) // let gRPC report the error
	}
	switch f := frame.(type) {
	case *http2.MetaHeadersFrame:
		// Without TLS etcd serves only gRPC over HTTP/2, on the native transport, so a load balancer keeps that speed.
		if isGRPC(f) && (c.tlsState() == nil || !c.shared && !sharedHeaders(f)) {
			c.grpc.Store(true)
			return nil
		}
		c.ready = nil
		return c.handOff()
	case *http2.SettingsFrame:
		if f.IsAck() {
			c.acks++
		} else {
			c.shared = c.shared || sharedSettings(f)
			c.replay = append(c.replay, c.frame.Bytes()...)
		}
	case *http2.PingFrame:
		if f.IsAck() {
			break
		}
		c.pings = append(c.pings, bytes.Clone(c.frame.Bytes()))
	case *http2.WindowUpdateFrame:
		c.replay = append(c.replay, c.frame.Bytes()...)
	}
	if c.bytesRead > sniffMaxBytes {
		c.grpc.Store(true)
	}
	return nil
}

func ignoreIf(yes bool, err error) error {
	if yes {
		return nil
	}
	return err
}

// isGRPC reports whether a request has a gRPC content type. A request without a content type is not gRPC.
func isGRPC(headers *http2.MetaHeadersFrame) bool {
	for _, h := range headers.RegularFields() {
		if h.Name == "content-type" {
			return strings.HasPrefix(h.Value, "application/grpc")
		}
	}
	return false
}

// handOff passes the connection to the HTTP server. It returns io.EOF, for gRPC to read.
func (c *undecidedConn) handOff() error {
	c.mu.Lock()
	c.handedOff.Store(true)
	inFrame := c.sent.inFrame()
	for _, ping := range c.pings[min(c.sent.pongs, len(c.pings)):] {
		c.replay = append(c.replay, ping...)
	}
	taken := &handoffConn{Conn: c.Conn, in: c.in, ready: append(c.replay, c.frame.Bytes()...)}
	taken.read.drop, taken.write.drop = c.sent.settings-c.acks, c.sent.acks
	c.mu.Unlock()
	if inFrame { // gRPC writes whole frames; after a partial one the connection is unusable
		_ = c.Conn.Close()
		return io.EOF
	}
	_ = c.Conn.SetDeadline(time.Time{})
	c.http.deliver(taken)
	return io.EOF
}

// Write implements net.Conn.
func (c *undecidedConn) Write(p []byte) (int, error) {
	if c.grpc.Load() {
		return c.Conn.Write(p)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.handedOff.Load() {
		return 0, net.ErrClosed
	}
	n, err := c.Conn.Write(p)
	c.sent.count(p[:n])
	return n, err
}

// unlessHandedOff calls f if gRPC still owns the connection. It does not wait for a blocked write, which f may need to interrupt.
func (c *undecidedConn) unlessHandedOff(f func() error) error {
	if c.handedOff.Load() {
		return nil
	}
	return f()
}

// Close implements net.Conn.
func (c *undecidedConn) Close() error { return c.unlessHandedOff(c.Conn.Close) }

// SetDeadline implements net.Conn.
func (c *undecidedConn) SetDeadline(t time.Time) error {
	return c.unlessHandedOff(func() error { return c.Conn.SetDeadline(t) })
}

// SetReadDeadline implements net.Conn.
func (c *undecidedConn) SetReadDeadline(t time.Time) error {
	return c.unlessHandedOff(func() error { return c.Conn.SetReadDeadline(t) })
}

// SetWriteDeadline implements net.Conn.
func (c *undecidedConn) SetWriteDeadline(t time.Time) error {
	return c.unlessHandedOff(func() error { return c.Conn.SetWriteDeadline(t) })
}
