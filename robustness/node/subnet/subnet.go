// Package subnet reserves an address range for each lab process on a machine, until the process exits.
package subnet

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"syscall"
)

// Subnet is 10.213.N.0/24. The first address is for the lab, the others are for its nodes.
type Subnet struct {
	N    int
	lock net.Listener
}

// count is the number of subnets, and thus the maximum number of concurrent hosts on a machine.
const count = 256

// lastHost is the highest last octet of a node's address; 255 is the broadcast address.
const lastHost = 254

// ErrNone is returned by Claim when every subnet is in use.
var ErrNone = errors.New("every subnet of the lab is in use")

// Claim reserves a subnet that no other lab uses. The claim lasts until Release is called or the process exits for any reason.
//
// The claim is an abstract Unix socket. The kernel lets one process at a time bind such a name, and frees it when that process exits. Like
// IP addresses, the names are scoped to a network namespace.
func Claim() (*Subnet, error) {
	first := rand.IntN(count)
	for i := range count {
		s, err := claim((first + i) % count)
		switch {
		case err != nil:
			return nil, err
		case s != nil && s.overlapsInterface():
			s.Release()
		case s != nil:
			return s, nil
		}
	}
	return nil, ErrNone
}

// Unclaimed claims subnet n, calls f, and releases the subnet. It does nothing if a running lab holds the subnet, so f can safely remove
// what a crashed lab has left behind.
func Unclaimed(n int, f func() error) error {
	s, err := claim(n)
	if err != nil || s == nil {
		return err
	}
	defer s.Release()
	return f()
}

// claim reserves subnet n. It returns nil if the subnet is already claimed.
func claim(n int) (*Subnet, error) {
	l, err := net.Listen("unix", fmt.Sprintf("@quoin-lab-subnet-%d", n))
	if errors.Is(err, syscall.EADDRINUSE) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("claim subnet %d: %w", n, err)
	}
	return &Subnet{N: n, lock: l}, nil
}

// Release makes the subnet available to other labs.
func (s *Subnet) Release() { _ = s.lock.Close() }

// Prefix returns the subnet's address range.
func (s *Subnet) Prefix() netip.Prefix { return netip.PrefixFrom(s.addr(0), 24) }

// Lab returns the lab's own address.
func (s *Subnet) Lab() netip.Addr { return s.addr(1) }

// Node returns the address of node i, counting from 0.
func (s *Subnet) Node(i int) (netip.Addr, error) {
	if i < 0 || i+2 > lastHost {
		return netip.Addr{}, fmt.Errorf("a host supports at most %d nodes", lastHost-1)
	}
	return s.addr(byte(i + 2)), nil
}

func (s *Subnet) addr(host byte) netip.Addr {
	return netip.AddrFrom4([4]byte{10, 213, byte(s.N), host})
}

// overlapsInterface reports whether an interface of this machine overlaps the subnet, which means that something other than a lab uses it.
func (s *Subnet) overlapsInterface() bool {
	addrs, err := net.InterfaceAddrs()
	if err != nil {
		return false
	}
	for _, a := range addrs {
		if other, err := netip.ParsePrefix(a.String()); err == nil && other.Overlaps(s.Prefix()) {
			return true
		}
	}
	return false
}
