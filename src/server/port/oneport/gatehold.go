package oneport

import (
	"bytes"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"time"

	"quoin.dev/api/rpctypes"
)

// The interval at which a held connection asks again grows, because thousands of them would slow a long start.
const minHoldPoll, maxHoldPoll = 10 * time.Millisecond, 200 * time.Millisecond

// maxHeldBytes is far more than a client sends before the server's first response, unless it sends a request.
const maxHeldBytes = 16 << 10

// holdHandshake leaves a connection unanswered while holds returns true for what the client has sent, which begins with first.
// It returns those bytes. It fails if the connection is closed.
func holdHandshake(conn net.Conn, first []byte, holds func(sent []byte) bool) (sent []byte, err error) {
	arrived, more := time.Now(), make([]byte, 256)
	for sent = first; len(sent) <= maxHeldBytes && holds(sent); {
		poll := min(minHoldPoll+time.Since(arrived)/8, maxHoldPoll)
		_ = conn.SetReadDeadline(time.Now().Add(poll)) // Read reports a closed connection
		n, err := conn.Read(more)
		if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
			return nil, err
		}
		sent = append(sent, more[:n]...)
	}
	return sent, conn.SetReadDeadline(time.Time{})
}

// holdTLS delays the handshake of a gRPC client, or of a load balancer that forwards gRPC, while Options.Hold says so.
func (g *Gate) holdTLS(conn net.Conn) (net.Conn, error) {
	hello, protocols := readHello(conn)
	onlyHTTP2 := slices.Contains(protocols, "h2") && !slices.Contains(protocols, "http/1.1")
	held := onlyHTTP2 && !slices.Contains(protocols, rpctypes.UserAgent)
	sent, err := holdHandshake(conn, hello, func([]byte) bool { return held && g.o.Hold() })
	return &peekedConn{conn, sent}, err
}

// readHello returns the bytes of a TLS ClientHello, and the protocols that it offers. The real handshake reports an invalid one.
func readHello(conn net.Conn) (hello []byte, protocols []string) {
	var read bytes.Buffer
	peek := &tls.Config{GetConfigForClient: func(info *tls.ClientHelloInfo) (*tls.Config, error) {
		protocols = info.SupportedProtos
		return nil, io.EOF
	}}
	_ = tls.Server(mutedConn{conn, io.TeeReader(conn, &read)}, peek).Handshake()
	return read.Bytes(), protocols
}

// mutedConn reads from a reader, and discards what is written.
type mutedConn struct {
	net.Conn
	from io.Reader
}

func (c mutedConn) Read(p []byte) (int, error) { return c.from.Read(p) }
func (mutedConn) Write(p []byte) (int, error)  { return len(p), nil }
