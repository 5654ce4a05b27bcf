package sim

import (
	"context"
	"math/rand/v2"
	"net"
	"strings"
	"time"

	"quoin.dev/server/nettest"
)

// clientHost is where all clients run.
const clientHost = "clients"

// retransmitTimeout is what a lost packet costs a TCP connection.
const retransmitTimeout = 200 * time.Millisecond

// lookupTime is the mean delay of a dial to an absent host.
const lookupTime = 700 * time.Millisecond

// route is one direction between two hosts.
type route struct{ from, to string }

// network adds overlapping faults to memnet. Members talk over TCP, so a lost packet is a delay, messages are lost only with their
// connection, and they are reordered only between connections.
type network struct {
	*nettest.Network
	latency time.Duration
	// distance is the highest one-way delay between members, in addition to latency.
	distance time.Duration
	cuts     map[route]int
	extra    map[string]time.Duration // added to everything that a host sends or receives
	lossy    map[string]int
	blocked  map[route]time.Time // nothing arrives before then
	// absent, if set, reports whether a host has no address. A dial then fails slowly, which also saves CPU.
	absent func(host string) bool
}

func newNetwork(s Setup) *network {
	n := &network{
		Network: nettest.NewNetwork(), latency: s.Latency, distance: s.RoundTrip / 2,
		cuts: map[route]int{}, extra: map[string]time.Duration{}, lossy: map[string]int{}, blocked: map[route]time.Time{},
	}
	n.DelayFunc(n.delay)
	return n
}

func (n *network) delay(from, to string) time.Duration {
	if from == clientHost || to == clientHost {
		return around(n.latency)
	}
	d := around(n.latency+n.extra[from]+n.extra[to]) + n.distance - rand.N(n.distance/10+1)
	if n.lossy[from]+n.lossy[to] > 0 {
		for wait := retransmitTimeout; wait < 2*time.Second && rand.IntN(6) == 0; wait *= 2 {
			d += wait
		}
	}
	return max(d, time.Until(n.blocked[route{from, to}]))
}

// dial takes a round trip. Across a cut it hangs, even if nothing listens on the other side.
func (n *network) dial(ctx context.Context, from, address string) (net.Conn, error) {
	to, _, _ := strings.Cut(address, ":")
	if n.absent != nil && n.absent(to) {
		time.Sleep(around(lookupTime))
	}
	for wait := n.delay(from, to) + n.delay(to, from); ; wait = retransmitTimeout {
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		if n.cuts[route{from, to}] == 0 {
			return n.Host(from).DialContext(ctx, "tcp", address)
		}
	}
}

// connects reports whether no fault holds back the traffic between two hosts.
func (n *network) connects(a, b string) bool {
	return n.cuts[route{a, b}]+n.lossy[a]+n.lossy[b] == 0 && time.Until(n.blocked[route{a, b}]) <= 0 && time.Until(n.blocked[route{b, a}]) <= 0
}

// cut separates two hosts until heal is called.
func (n *network) cut(a, b string) (heal func()) {
	n.cuts[route{a, b}]++
	n.cuts[route{b, a}]++
	n.Cut(a, b)
	return func() {
		n.cuts[route{a, b}]--
		if n.cuts[route{b, a}]--; n.cuts[route{b, a}] == 0 {
			n.Heal(a, b)
		}
	}
}
