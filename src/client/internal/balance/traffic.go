package balance

import (
	"context"
	"net"
	"sync/atomic"

	"google.golang.org/grpc/credentials"
)

// receivedKey is the attribute of an address that holds its member's *atomic.Uint64 of received bytes.
type receivedKey struct{}

// countedConn counts the bytes that it reads.
type countedConn struct {
	net.Conn
	receivedBytes *atomic.Uint64
}

// countReceived wraps a connection during its handshake. A dialer cannot do that, because gRPC sets TCP options on what it returns.
func countReceived(handshake context.Context, conn net.Conn) net.Conn {
	if n, ok := credentials.ClientHandshakeInfoFromContext(handshake).Attributes.Value(receivedKey{}).(*atomic.Uint64); ok {
		return countedConn{conn, n}
	}
	return conn
}

func (c countedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.receivedBytes.Add(uint64(n))
	return n, err
}
