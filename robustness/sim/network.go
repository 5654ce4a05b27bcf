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

// maxLossPercent is the heaviest packet loss.
const maxLossPercent = 17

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
	// lossPercent is the sum of a host's faults. A link loses as much as the worse of its ends, up to maxLossPercent.
	lossPercent map[string]int
	impaired    map[route]time.Time // the last time at which a fault held something up, in either direction
	blocked     map[route]time.Time // nothing arrives before then
	// absent, if set, reports whether a host has no address. A dial then fails slowly, which also saves CPU.
	absent func(host string) bool
}

func newNetwork(s Setup) *network {
	n := &network{
		Network: nettest.NewNetwork(), latency: s.Latency, distance: s.RoundTrip / 2,
		cuts: map[route]int{}, extra: map[string]time.Duration{}, lossPercent: map[string]int{},
		blocked: map[route]time.Time{}, impaired: map[route]time.Time{},
	}
	n.DelayFunc(n.delay)
	return n
}

func (n *network) delay(from, to string) time.Duration {
	if from == clientHost || to == clientHost {
		return around(n.latency)
	}
	d := around(n.latency+n.extra[from]+n.extra[to]) + n.distance - rand.N(n.distance/10+1)
	usual := d
	if percent := min(max(n.lossPercent[from], n.lossPercent[to]), maxLossPercent); percent > 0 {
		for wait := retransmitTimeout; wait < 2*time.Second && rand.IntN(100) < percent; wait *= 2 {
			d += wait
		}
	}
	d = max(d, time.Until(n.blocked[route{from, to}]))
	if d > usual || n.extra[from]+n.extra[to] > 0 {
		n.noteImpaired(from, to, d)
	}
	return d
}

// noteImpaired records that a fault holds up the traffic between two hosts, from now for the given time.
func (n *network) noteImpaired(a, b string, d time.Duration) {
	until := extend(n.impaired[route{a, b}], d)
	n.impaired[route{a, b}], n.impaired[route{b, a}] = until, until
}

// impairedSince reports whether a fault has held up the traffic between two hosts at any time after t.
func (n *network) impairedSince(a, b string, t time.Time) bool {
	return n.cuts[route{a, b}] > 0 || n.impaired[route{a, b}].After(t)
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
	return n.cuts[route{a, b}]+n.lossPercent[a]+n.lossPercent[b] == 0 &&
		time.Until(n.blocked[route{a, b}]) <= 0 && time.Until(n.blocked[route{b, a}]) <= 0
}

// cut separates two hosts until heal is called.
func (n *network) cut(a, b string) (heal func()) {
	n.cuts[route{a, b}]++
	n.cuts[route{b, a}]++
	n.Cut(a, b)
	return func() {
		n.noteImpaired(a, b, 0)
		n.cuts[route{a, b}]--
		if n.cuts[route{b, a}]--; n.cuts[route{b, a}] == 0 {
			n.Heal(a, b)
		}
	}
}
