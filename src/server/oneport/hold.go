package oneport

import (
	"bytes"
	"errors"
	"os"
	"time"

	"golang.org/x/net/http2"
)

// quoinGreeting is how quoin's client begins a connection: its only setting is a stream window of 4 MiB.
const quoinGreeting = http2.ClientPreface + "\x00\x00\x06\x04\x00\x00\x00\x00\x00" + "\x00\x04\x00\x40\x00\x00"

// maxGreetingBytes is far more than a client sends before the server's SETTINGS, unless it sends a request.
const maxGreetingBytes = 1 << 10

// holdPoll is how often a held connection asks its Holder. With a shorter time, thousands of them would slow the start.
const holdPoll = 200 * time.Millisecond

// Holder decides how long a handshake waits.
type Holder interface {
	// Holds reports whether a connection that has waited so long continues to wait.
	Holds(waited time.Duration) bool
}

// hold delays a connection while Options.Hold says so, and its client awaitsSettings. It returns false if the
// client or the port has closed meanwhile.
func (p *Port) hold(conn *peekedConn) bool {
	defer func() { _ = conn.SetReadDeadline(time.Time{}) }()
	arrived, more := time.Now(), make([]byte, maxGreetingBytes)
	for awaitsSettings(conn.first) && p.options.Hold.Holds(time.Since(arrived)) {
		_ = conn.SetReadDeadline(time.Now().Add(holdPoll)) // Read reports a closed connection
		n, err := conn.Conn.Read(more)
		conn.first = append(conn.first, more[:n]...)
		if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
			return false
		}
		select {
		case <-p.GRPC.closed:
			return false
		default:
		}
	}
	return true
}

// awaitsSettings reports whether the first bytes of a connection may be those of a gRPC client other than quoin's. Such a client
// uses an endpoint only after the server's SETTINGS. An HTTP client or a proxy sends its request at once.
func awaitsSettings(first []byte) bool {
	if len(first) > maxGreetingBytes || bytes.HasPrefix(first, []byte(quoinGreeting)) {
		return false
	}
	var frames frameScanner
	isRequest := func(kind http2.FrameType, _ bool) bool { return kind == http2.FrameHeaders }
	return len(frames.scan(nil, first[min(len(first), len(http2.ClientPreface)):], isRequest)) == 0
}
