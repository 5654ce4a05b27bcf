package peer

import (
	"context"
	"net"
	"syscall"
)

// Linux waits at least 200 ms before it retransmits a packet that no other follows, and most raft messages are such packets. So a
// stream lowers that minimum. The timeout still follows the measured round trip and its variance. Other connections keep the
// default: a lost probe must be visible, and a snapshot has enough packets in flight.

// connKey is the key of the net.Conn in a request's context.
type connKey struct{}

func withConn(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, c)
}

// retransmitSooner lowers the minimum retransmission timeout of a request's connection, if that is a socket that supports it.
func retransmitSooner(ctx context.Context) {
	conn := ctx.Value(connKey{})
	for {
		wrapper, ok := conn.(interface{ NetConn() net.Conn })
		if !ok {
			break
		}
		conn = wrapper.NetConn()
	}
	if socket, ok := conn.(syscall.Conn); ok {
		if raw, err := socket.SyscallConn(); err == nil {
			_ = raw.Control(lowerRetransmissionTimeout) // it fails only if the connection is closed
		}
	}
}
