package tcp

import (
	"fmt"
	"net"
	"net/netip"
)

// SelfError reports an endpoint that is the gateway's own address. Connections to it would loop until file descriptors run out.
type SelfError struct{ Endpoint, Listen string }

func (e *SelfError) Error() string {
	return fmt.Sprintf("endpoint %s points to this gateway, which listens on %s; specify the cluster members instead", e.Endpoint, e.Listen)
}

// self is the address that the gateway listens on.
type self struct {
	addr       netip.AddrPort
	interfaces func() ([]net.Addr, error)
}

func selfOf(listener net.Addr) (self, error) {
	addr, err := netip.ParseAddrPort(listener.String())
	if err != nil {
		return self{}, fmt.Errorf("the gateway needs a TCP address to listen on: %w", err)
	}
	return self{netip.AddrPortFrom(addr.Addr().Unmap(), addr.Port()), net.InterfaceAddrs}, nil
}

// is reports whether a connection to an address would reach this gateway. It lists the local addresses on every call, since a
// virtual IP may move to this machine at any time.
func (s self) is(to netip.AddrPort) bool {
	if to.Port() != s.addr.Port() {
		return false
	}
	own, ip := s.addr.Addr(), to.Addr().Unmap().WithZone("")
	switch { // a connection to 0.0.0.0 or :: goes to the loopback address
	case ip == netip.IPv4Unspecified():
		ip = netip.AddrFrom4([4]byte{127, 0, 0, 1})
	case ip == netip.IPv6Unspecified():
		ip = netip.IPv6Loopback()
	}
	if !own.IsUnspecified() {
		return ip == own.WithZone("")
	}
	if own.Is4() && ip.Is6() {
		return false
	}
	return ip.IsLoopback() || s.onThisMachine(ip)
}

func (s self) onThisMachine(ip netip.Addr) bool {
	addrs, err := s.interfaces()
	if err != nil {
		return false // unknown, so assume it is remote
	}
	for _, a := range addrs {
		if prefix, err := netip.ParsePrefix(a.String()); err == nil && prefix.Addr().Unmap() == ip {
			return true
		}
	}
	return false
}
