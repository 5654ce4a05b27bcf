package launch

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"runtime"
	"syscall"
	"time"
)

// firstPort and lastPort lie below the ephemeral ports, so that no outgoing connection takes the port of a member that is down.
const firstPort, lastPort = 20_000, 32_000

// Address returns an unused loopback address as host:port, and reserves it until ctx is done. No caller in any process gets it meanwhile,
// even while nothing listens on it. The reservation is the UDP port with the same number, which members do not use.
func Address(ctx context.Context) (string, error) { return AddressOn(ctx, "127.0.0.1") }

// AddressOn is Address for any IP address of this machine.
func AddressOn(ctx context.Context, ip string) (address string, err error) {
	const attempts = 100
	for range attempts {
		address = net.JoinHostPort(ip, fmt.Sprint(firstPort+rand.IntN(lastPort-firstPort)))
		if err = Reserve(ctx, address); err == nil {
			return address, nil
		}
	}
	return "", fmt.Errorf("no free port in %d attempts: %w", attempts, err)
}

// Reserve is Address for a given address. It fails if that is in use or reserved.
func Reserve(ctx context.Context, address string) error {
	held, err := net.ListenPacket("udp", address)
	if err != nil {
		return err
	}
	if err := checkUnused(address); err != nil {
		held.Close()
		return err
	}
	context.AfterFunc(ctx, func() { held.Close() })
	return nil
}

// checkUnused fails with EADDRINUSE if a TCP server receives the connections to an address.
func checkUnused(address string) error {
	// On macOS, Listen succeeds even if a server listens on that port of all addresses, as Docker does, and takes over its clients.
	if runtime.GOOS != "linux" {
		if conn, err := net.DialTimeout("tcp", address, time.Second); err == nil {
			conn.Close()
			return fmt.Errorf("listen tcp %s: %w", address, syscall.EADDRINUSE)
		}
	}
	l, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	return l.Close()
}
