package embed

import "quoin.dev/pkg/transport"

// sockets holds the inherited listeners and the socket options for new ones.
type sockets struct {
	inherited *inheritedSockets // may be nil
	transport.SocketOpts
}
