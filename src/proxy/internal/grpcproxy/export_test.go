package grpcproxy

import "net"

// Addr returns the address of the client port.
func (p *Proxy) Addr() net.Addr { return p.client.Addr() }
