package member

import (
	"context"
	"net"

	"quoin.dev/server/internal/consensus/peer"
)

// lifetimeDialer cancels its dials when the member stops. net/http continues a dial after its request is canceled.
type lifetimeDialer struct {
	peer.Dialer
	lifetime context.Context
}

func (d lifetimeDialer) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(d.lifetime, cancel)()
	return d.Dialer.DialContext(ctx, network, address)
}
