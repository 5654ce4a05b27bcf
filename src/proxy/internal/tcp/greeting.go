package tcp

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"os"
	"time"
)

// The kernel of a paused member still accepts connections, so a successful dial proves little. The gateway therefore waits for the
// member to respond to the client's greeting: the first TLS record, or the HTTP/2 preface with its SETTINGS frame. A greeting holds
// no request, so the gateway may repeat it to another member. It withholds everything after the greeting until a member has responded.
const (
	// greetingTimeout is how long a member may take to respond, and a client to send its greeting.
	greetingTimeout  = time.Second
	maxGreetingBytes = 17 << 10

	http2Preface          = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
	http2FrameHeaderBytes = 9
	http2Settings         = 0x4
	tlsHeaderBytes        = 5
	tlsHandshake          = 0x16
)

var errSilent = errors.New("it accepts connections but does not respond")

// greetingBytes returns the length of the greeting at the start of data, or 0 if there is none. known is false if that takes more data.
func greetingBytes(data []byte) (n int, known bool) {
	const frameEnd = len(http2Preface) + http2FrameHeaderBytes
	switch {
	case len(data) > 0 && data[0] == tlsHandshake:
		if len(data) < tlsHeaderBytes {
			return 0, false
		}
		n = tlsHeaderBytes + int(binary.BigEndian.Uint16(data[3:]))
	case bytes.HasPrefix([]byte(http2Preface), data[:min(len(data), len(http2Preface))]):
		if len(data) < frameEnd {
			return 0, false
		}
		lengthAndType := binary.BigEndian.Uint32(data[len(http2Preface):])
		if byte(lengthAndType) != http2Settings {
			return 0, true
		}
		n = frameEnd + int(lengthAndType>>8)
	}
	switch {
	case n > maxGreetingBytes:
		return 0, true
	case n > len(data):
		return 0, false
	}
	return n, true
}

// head is what one side has sent before the tunnel takes over.
type head struct {
	data []byte
	err  error // a failure after data; never io.EOF, which the next read repeats
}

// forward writes the data and returns the failure that followed it.
func (h head) forward(to *net.TCPConn) error {
	if len(h.data) > 0 {
		if _, err := to.Write(h.data); err != nil {
			return err
		}
	}
	return h.err
}

// headReader reads a head in the background.
type headReader struct {
	conn *net.TCPConn
	done chan struct{} // closed when head is set
	head head
}

// readHead reads from conn until it has enough, or fails.
func readHead(conn *net.TCPConn, enough func([]byte) bool) *headReader {
	r := &headReader{conn: conn, done: make(chan struct{})}
	go func() {
		defer close(r.done)
		var buffer [2 << 10]byte
		for !enough(r.head.data) {
			n, err := conn.Read(buffer[:])
			r.head.data = append(r.head.data, buffer[:n]...)
			if err != nil {
				if !errors.Is(err, io.EOF) && !errors.Is(err, os.ErrDeadlineExceeded) {
					r.head.err = err
				}
				return
			}
		}
	}()
	return r
}

// stop interrupts the reader and returns what it has read. It may be called more than once.
func (r *headReader) stop() head {
	_ = r.conn.SetReadDeadline(time.Unix(1, 0))
	<-r.done
	_ = r.conn.SetReadDeadline(time.Time{})
	return r.head
}

// readGreeting starts to read a client's greeting.
func readGreeting(client *net.TCPConn) *headReader {
	return readHead(client, func(data []byte) bool {
		_, known := greetingBytes(data)
		return known
	})
}

// greet forwards a client's greeting to a member. It returns a tunnel for the rest, and whether the member left the greeting
// unanswered. If so, the caller may drop the tunnel and greet another member.
func greet(ctx context.Context, fromClient *headReader, member *net.TCPConn) (t *tunnel, silent bool) {
	t = &tunnel{client: fromClient.conn, member: member}
	fromMember := readHead(member, func(data []byte) bool { return len(data) > 0 })
	defer func() { t.memberHead = fromMember.stop() }()
	select {
	case <-fromClient.done:
	case <-fromMember.done:
	case <-time.After(greetingTimeout):
	case <-ctx.Done():
	}
	t.clientHead = fromClient.stop()
	n, _ := greetingBytes(t.clientHead.data)
	if n == 0 {
		return t, false
	}
	if _, err := member.Write(t.clientHead.data[:n]); err != nil {
		t.clientHead = head{err: err}
		return t, false
	}
	t.clientHead.data = t.clientHead.data[n:]
	select {
	case <-time.After(greetingTimeout):
		return t, true
	case <-fromMember.done:
	case <-ctx.Done():
	}
	return t, false
}
