package testkit

import (
	"fmt"
	"math/rand/v2"
	"net"
	"testing"
)

// This file gives tests a loopback address that refuses connections until they listen on it themselves.

// firstPort and lastPort lie below the ports that members get in tests, and below the ephemeral ports. The system would give a closed
// ephemeral port to the next listener.
const firstPort, lastPort = 10_000, 20_000

// UnusedAddr returns an address as host:port. No other caller in any process gets it until the test ends. The reservation is the UDP port
// with the same number.
func UnusedAddr(t testing.TB) string {
	t.Helper()
	const attempts = 100
	for range attempts {
		address := fmt.Sprint("127.0.0.1:", firstPort+rand.IntN(lastPort-firstPort))
		held, err := net.ListenPacket("udp", address)
		if err != nil {
			continue
		}
		t.Cleanup(func() { held.Close() })
		if l, err := net.Listen("tcp", address); err == nil && l.Close() == nil {
			return address
		}
	}
	t.Fatalf("found no unused port in %d attempts", attempts)
	return ""
}
