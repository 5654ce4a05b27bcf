// Package relay forwards the TCP connections of a cluster on loopback, and injects network faults that depend on what clients send.
//
// Apart from terminating TLS, a relay never changes or adds a byte, so keepalives and flow control remain the server's own. It decodes gRPC
// and the JSON gateway just before it forwards them, which lets it stop a particular request or response. It forwards what it cannot decode.
package relay

import (
	"crypto/tls"
	"fmt"
	"maps"
	"slices"
	"sync"

	"google.golang.org/protobuf/proto"
)

// Rules are the faults of a network. The zero value has none. Data that a rule delays is delivered when the rule is lifted, as TCP does.
type Rules struct {
	// Isolated maps the names of the members that are cut off from their peers to their IDs.
	Isolated map[string]uint64
	// Silent names a member that clients cannot reach. The connections that it has when the rule is set stay silent forever.
	Silent string
	// HoldWatches resets the connections that have a watch, and delays new watch requests. Other requests pass.
	HoldWatches bool
	// Lease delays everything on the connections that have renewed this lease, or that try to renew or revoke it.
	Lease int64
	// Stall selects requests. Everything on a connection that sends one is delayed.
	Stall func(Exchange) bool
	// Drop selects requests and responses, and must not block. The connection that carries one is reset instead of delivering it.
	// Dropped is called just before that.
	Drop    func(Exchange) bool
	Dropped func(Exchange)
}

// Exchange is a request that is about to be delivered, or its response.
type Exchange struct {
	// Response is nil until the server has responded.
	Request, Response proto.Message
	// Write describes the change that the response reports, if there is one.
	Write string
}

// Traffic describes the clients of one or all members.
type Traffic struct {
	// Connections, Calls and Watches count what is open now, and not silent forever. A stream is one call.
	Connections, Calls, Watches int
	// Requests, Writes and NoSpace are totals: calls, those that committed a write, and those that a NOSPACE alarm rejected.
	Requests, Writes, NoSpace int
	// InvalidTokens is the total of calls and watches that were rejected for their token.
	InvalidTokens int
	// Latest is the number of the latest request, counted over all members.
	Latest int
}

// maxLeases bounds each set of leases. A full set starts over, and the leases that are still in use return with their next renewal.
const maxLeases = 4096

type leaseSet map[int64]bool

func (s leaseSet) add(id int64) {
	if len(s) == maxLeases {
		clear(s)
	}
	s[id] = true
}

// Network is the set of relays of one cluster.
type Network struct {
	observe func(Event)
	tls     *tls.Config

	mu       sync.Mutex // guards the fields below, and the marked fields of Port and conn
	changed  *sync.Cond // signals new rules and closed connections
	rules    Rules
	affected int
	requests int
	opened   int
	ports    []*Port
	conns    map[*conn]bool
	renewed  leaseSet

	handshakeFailure string
}

// New returns a network without ports. It calls observe for one event at a time, with its lock held.
func New(observe func(Event)) *Network {
	n := &Network{observe: observe, conns: map[*conn]bool{}, renewed: leaseSet{}}
	n.changed = sync.NewCond(&n.mu)
	return n
}

// Set replaces the rules.
func (n *Network) Set(r Rules) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.rules, n.affected = r, 0
	for c := range n.conns {
		c.counted = c.lost // by the rules that silenced it
		c.stalled = false
		switch {
		case c.port.peer || c.lost:
		case r.HoldWatches && c.watches() > 0:
			c.affect()
			c.reset()
		case c.blocked():
			if len(c.calls) > 0 {
				c.affect()
			}
			if r.Silent == c.port.member {
				c.lost = true
				c.emit(Event{Kind: Silenced})
			}
		}
	}
	n.changed.Broadcast()
}

// ResetClients resets the connections of all clients.
func (n *Network) ResetClients() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for c := range n.conns {
		if !c.port.peer {
			c.reset()
		}
	}
}

// Affected returns the number of client connections on which the current rules have interrupted a call.
func (n *Network) Affected() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.affected
}

// Renewed returns the leases that clients have renewed, in ascending order. Some may have expired.
func (n *Network) Renewed() []int64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Sorted(maps.Keys(n.renewed))
}

// All selects every member in Traffic.
const All = ""

// Traffic describes the clients of a member.
func (n *Network) Traffic(member string) (t Traffic) {
	n.mu.Lock()
	defer n.mu.Unlock()
	selected := func(p *Port) bool { return !p.peer && (member == All || p.member == member) }
	for _, p := range n.ports {
		if selected(p) {
			t.Requests += p.requests
			t.Writes += p.writes
			t.NoSpace += p.noSpace
			t.InvalidTokens += p.invalidTokens
			t.Latest = max(t.Latest, p.latest)
		}
	}
	for c := range n.conns {
		if selected(c.port) && !c.lost {
			t.Connections++
			t.Calls += len(c.calls)
			t.Watches += c.watches()
		}
	}
	return t
}

// Close closes all ports and connections.
func (n *Network) Close() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, p := range n.ports {
		p.closeListener()
	}
	for c := range n.conns {
		c.reset()
	}
}

// blocked reports whether the rules delay the data of c. The caller holds the network's lock.
func (c *conn) blocked() bool {
	r := &c.net.rules
	if !c.port.peer {
		return c.stalled || r.Silent == c.port.member || r.Lease != 0 && c.leases[r.Lease]
	}
	for name, id := range r.Isolated {
		if name == c.port.member || fmt.Sprintf("%x", id) == c.sender {
			return true
		}
	}
	return false
}
