package client_test

import (
	"context"
	"net"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/test/bufconn"

	"quoin.dev/client"
)

// memoryNetwork replaces loopback in a synctest bubble. It holds listeners by address. Create them all before the first client.
type memoryNetwork map[string]memoryListener

type memoryListener struct {
	*bufconn.Listener
	port int
}

func (l memoryListener) Addr() net.Addr {
	return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: l.port}
}

func (n memoryNetwork) listen() net.Listener {
	l := memoryListener{bufconn.Listen(1 << 20), len(n) + 1}
	n[l.Addr().String()] = l
	return l
}

// open returns a client that dials on this network.
func (n memoryNetwork) open(t *testing.T, cfg client.Config, members ...*member) *client.Client {
	t.Helper()
	cfg.DialOptions = append(cfg.DialOptions, grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
		return n[address].DialContext(ctx)
	}))
	return open(t, cfg, members...)
}
