package oneport

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"encoding/binary"
	"net"
	"slices"

	"golang.org/x/net/http2"
)

// frameHeaderBytes is the size of an HTTP/2 frame header.
const frameHeaderBytes = 9

// frameScanner tracks frame boundaries in a byte stream that arrives in arbitrary chunks. The zero value expects the first frame.
type frameScanner struct {
	header [frameHeaderBytes]byte
	have   int // header bytes read so far
	left   int // payload bytes remaining
	keep   bool
}

// inFrame reports whether the scanner is in the middle of a frame.
func (c *frameScanner) inFrame() bool { return c.have > 0 || c.left > 0 }

// scan appends to out the frames in p for which keep returns true.
func (c *frameScanner) scan(out, p []byte, keep func(kind http2.FrameType, ack bool) bool) []byte {
	for len(p) > 0 {
		if c.left > 0 {
			n := min(c.left, len(p))
			if c.keep {
				out = append(out, p[:n]...)
			}
			c.left -= n
			p = p[n:]
			continue
		}
		n := copy(c.header[c.have:], p)
		c.have += n
		p = p[n:]
		if c.have < frameHeaderBytes {
			break
		}
		c.have = 0
		c.left = int(binary.BigEndian.Uint32(c.header[:4]) >> 8)
		c.keep = keep(http2.FrameType(c.header[3]), c.header[4]&byte(http2.FlagSettingsAck) != 0)
		if c.keep {
			out = append(out, c.header[:]...)
		}
	}
	return out
}

// frameCounter counts the frames that a server has sent.
type frameCounter struct {
	frameScanner
	settings, acks, pongs int // SETTINGS frames, SETTINGS acks and PING acks
}

func (t *frameCounter) count(p []byte) {
	t.scan(nil, p, func(kind http2.FrameType, ack bool) bool {
		switch {
		case kind == http2.FramePing && ack:
			t.pongs++
		case kind == http2.FrameSettings && ack:
			t.acks++
		case kind == http2.FrameSettings:
			t.settings++
		}
		return false
	})
}

// ackFilter removes the first drop SETTINGS acks from a stream.
type ackFilter struct {
	frameScanner
	drop int
}

func (s *ackFilter) done() bool { return s.drop == 0 && !s.inFrame() }

func (s *ackFilter) filter(out, p []byte) []byte {
	return s.scan(out, p, func(kind http2.FrameType, ack bool) bool {
		if s.drop > 0 && kind == http2.FrameSettings && ack && s.left == 0 { // a valid ack has no payload
			s.drop--
			return false
		}
		return true
	})
}

// handoffConn is a connection that the HTTP server has taken over from gRPC. It drops the client's acks of gRPC's SETTINGS, which
// the HTTP server does not expect. It drops the HTTP server's acks of SETTINGS that gRPC has already acknowledged.
// It also clears the HTTP server's priority setting; see withPriorities.
type handoffConn struct {
	net.Conn
	in    *bufio.Reader
	ready []byte // what Read returns next
	read  ackFilter
	write ackFilter
	out   []byte // reused by Write
	began bool   // HTTP has written something
}

func (c *handoffConn) tlsState() *tls.ConnectionState { return stateOf(c.Conn) }

// Read implements net.Conn.
func (c *handoffConn) Read(p []byte) (int, error) {
	for {
		if len(c.ready) > 0 {
			n := copy(p, c.ready)
			c.ready = c.ready[n:]
			return n, nil
		}
		if c.read.done() {
			return c.in.Read(p)
		}
		c.ready = nil
		n, err := c.in.Read(p)
		c.ready = c.read.filter(c.ready, p[:n])
		if err != nil && len(c.ready) == 0 {
			return 0, err
		}
	}
}

// Write implements net.Conn. Only one goroutine writes at a time.
func (c *handoffConn) Write(p []byte) (int, error) {
	if !c.began {
		c.began = true
		p = withPriorities(p)
	}
	if c.write.done() {
		return c.Conn.Write(p)
	}
	c.out = c.write.filter(c.out[:0], p)
	if _, err := c.Conn.Write(c.out); err != nil {
		return 0, err
	}
	return len(p), nil
}

// withPriorities clears SETTINGS_NO_RFC7540_PRIORITIES in the server's first write, which starts with its SETTINGS frame. gRPC did
// not send that setting, and a client may close the connection if it changes (RFC 9218, section 2.1), as curl does.
func withPriorities(greeting []byte) []byte {
	greeting = slices.Clone(greeting)
	frame, err := http2.NewFramer(nil, bytes.NewReader(greeting)).ReadFrame()
	if _, ok := frame.(*http2.SettingsFrame); err != nil || !ok {
		return greeting
	}
	const settingBytes = 6 // 2 for the ID, 4 for the value
	for at := frameHeaderBytes; at < frameHeaderBytes+int(frame.Header().Length); at += settingBytes {
		if http2.SettingID(binary.BigEndian.Uint16(greeting[at:])) == http2.SettingNoRFC7540Priorities {
			binary.BigEndian.PutUint32(greeting[at+2:], 0)
		}
	}
	return greeting
}
