package oneport

import (
	"errors"
	"os"
	"strings"
	"time"

	"golang.org/x/net/http2"
)

// defaultGreeting is all that gRPC's Go client sends before the server's SETTINGS, if it has the default window sizes: the preface and an
// empty SETTINGS frame. That holds for etcd's client, and for Node.js. quoin's client sends settings, and an HTTP client its request.
const defaultGreeting = http2.ClientPreface + "\x00\x00\x00\x04\x00\x00\x00\x00\x00"

// holdPoll is how often a held connection asks its Holder. With a shorter time, thousands of them would slow the start.
const holdPoll = 200 * time.Millisecond

// Holder decides how long a handshake waits.
type Holder interface {
	// Holds reports whether a connection that has waited so long continues to wait.
	Holds(waited time.Duration) bool
}

// hold delays a connection while Options.Hold says so, and the client has sent nothing but defaultGreeting. It returns false if the
// client or the port has closed meanwhile.
func (p *Port) hold(conn *peekedConn) bool {
	defer func() { _ = conn.SetReadDeadline(time.Time{}) }()
	arrived, more := time.Now(), make([]byte, len(defaultGreeting))
	for strings.HasPrefix(defaultGreeting, string(conn.first)) && p.options.Hold.Holds(time.Since(arrived)) {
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
