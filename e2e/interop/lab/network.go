package lab

import (
	"context"
	"math/rand/v2"
	"net"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"quoin.dev/pkg/sleep"
	"quoin.dev/quoin/internal/link"
)

// Partition reports whether data from one member to another is blocked. A member that the relay cannot identify is nil.
type Partition func(from, to *Member) bool

// Isolate returns the partition that cuts a member off from its peers.
func Isolate(m *Member) Partition {
	return func(from, to *Member) bool { return from == m || to == m }
}

// Network relays the peer traffic of a cluster, which must not use TLS.
type Network struct {
	// Blocked is the current partition, or nil. Blocked data arrives when the partition ends, as with TCP.
	Blocked atomic.Pointer[Partition]
	// Resets makes a partition reset the connections that cross it instead, which drops their data.
	Resets atomic.Bool

	ctx      context.Context
	members  []*Member
	ids      sync.Map // the *Member of each hexadecimal ID
	throttle atomic.Pointer[throttle]
	loss     atomic.Pointer[loss]
}

type loss struct {
	of      *Member
	percent int
	packets atomic.Int64
}

type throttle struct {
	to             *Member
	bytesPerSecond int
	bytes          atomic.Int64
}

// StartRelayed runs each member's Binary behind a relay with the given round trip, and waits until all of them serve clients.
func (c *Cluster) StartRelayed(t testing.TB, roundTrip time.Duration) *Network {
	t.Helper()
	n := &Network{ctx: t.Context(), members: c.Members}
	for _, m := range c.Members {
		address := FreeAddress(t)
		listener := Listen(t, strings.TrimPrefix(m.PeerURL, "http://"))
		relay := &link.Link{RoundTrip: roundTrip, Dial: func() (net.Conn, error) { return net.Dial("tcp", address) }}
		go relay.Serve(n.ctx, peerListener{Listener: listener, network: n, server: m})
		m.Extra = append(m.Extra, "--listen-peer-urls=http://"+address)
		must(t, m.Launch(n.ctx))
	}
	ctx := deadline(t)
	for _, m := range c.Members {
		must(t, m.WaitReady(ctx))
		r, err := pb.NewMaintenanceClient(m.Conn(t)).Status(ctx, &pb.StatusRequest{})
		must(t, err)
		m.ID = r.Header.MemberId
		n.ids.Store(strconv.FormatUint(m.ID, 16), m)
	}
	return n
}

// Listen listens on a reserved address. A child between fork and exec may still hold the socket with which the reservation checked it.
func Listen(t testing.TB, address string) net.Listener {
	t.Helper()
	return Succeeding(t, func() (net.Listener, error) { return net.Listen("tcp", address) })
}

// Throttle limits each peer connection toward a member. The returned function lifts the limit, and reports how much data has passed.
func (n *Network) Throttle(to *Member, bytesPerSecond int) (lift func() (bytes int64)) {
	limit := &throttle{to: to, bytesPerSecond: bytesPerSecond}
	n.throttle.Store(limit)
	return func() int64 {
		n.throttle.Store(nil)
		return limit.bytes.Load()
	}
}

// Lose simulates packet loss between a member and its peers, in both directions. As with TCP, a lost packet holds up its connection until
// it is retransmitted. The returned function ends the loss, and reports how many packets were lost.
func (n *Network) Lose(of *Member, percent int) (lift func() (packets int64)) {
	l := &loss{of: of, percent: percent}
	n.loss.Store(l)
	return func() int64 {
		n.loss.Store(nil)
		return l.packets.Load()
	}
}

type peerListener struct {
	net.Listener
	network *Network
	server  *Member
}

func (l peerListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &peerConn{Conn: conn, network: l.network, server: l.server}, nil
}

// peerConn is a connection that a relay has accepted in place of a member's peer port.
type peerConn struct {
	net.Conn
	network *Network
	server  *Member
	client  atomic.Pointer[Member] // nil until it is known
	lookup  sync.Once
}

var senderHeader = regexp.MustCompile(`(?i)X-Server-From: 0*([0-9a-f]+)\r\n`)

func (p *peerConn) Read(data []byte) (int, error) {
	n, err := p.Conn.Read(data)
	if p.client.Load() == nil {
		if match := senderHeader.FindSubmatch(data[:n]); match != nil {
			found, _ := p.network.ids.Load(string(match[1]))
			m, _ := found.(*Member)
			p.client.Store(m)
		}
	}
	if !p.pass(n, func() (from, to *Member) { return p.client.Load(), p.server }) {
		return 0, net.ErrClosed
	}
	return n, err
}

func (p *peerConn) Write(data []byte) (int, error) {
	if !p.pass(len(data), func() (from, to *Member) { return p.server, p.client.Load() }) {
		return 0, net.ErrClosed
	}
	return p.Conn.Write(data)
}

// pass waits until data may travel in a direction. It returns false if it has reset the connection instead.
func (p *peerConn) pass(bytes int, direction func() (from, to *Member)) bool {
	n := p.network
	for p.blocked(direction) {
		if n.Resets.Load() || sleep.For(n.ctx, 100*time.Millisecond) != nil {
			_ = p.Conn.(*net.TCPConn).SetLinger(0) // It fails only if the connection is closed.
			p.Close()
			return false
		}
	}
	p.awaitRetransmission()
	_, to := direction()
	if limit := n.throttle.Load(); limit != nil && limit.to == to {
		time.Sleep(time.Duration(bytes) * time.Second / time.Duration(limit.bytesPerSecond))
		limit.bytes.Add(int64(bytes))
	}
	return true
}

func (p *peerConn) awaitRetransmission() {
	const firstTimeout, lastTimeout = 200 * time.Millisecond, 1600 * time.Millisecond
	l := p.network.loss.Load()
	if l == nil {
		return
	}
	p.lookup.Do(p.findClient)
	if l.of != p.server && l.of != p.client.Load() {
		return
	}
	for timeout := firstTimeout; timeout <= lastTimeout && rand.IntN(100) < l.percent; timeout *= 2 {
		l.packets.Add(1)
		time.Sleep(timeout)
	}
}

func (p *peerConn) blocked(direction func() (from, to *Member)) bool {
	partition := p.network.Blocked.Load()
	if partition == nil {
		return false
	}
	if (*partition)(direction()) {
		return true
	}
	p.lookup.Do(p.findClient)
	return (*partition)(direction())
}

// findClient identifies a client whose requests name no sender, such as forwarded lease renewals. That needs Linux.
func (p *peerConn) findClient() {
	if p.client.Load() == nil {
		p.client.CompareAndSwap(nil, dialer(p.Conn, p.network.members))
	}
}
