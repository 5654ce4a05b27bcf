package member

import (
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"quoin.dev/server/config"
	"quoin.dev/server/nettest"
)

// latency is the one-way delay between members. Without it, a stream of requests would stop the simulated clock.
const latency = time.Millisecond

// networks maps each running test to its *memnet.Network.
var networks sync.Map

// networkOf returns the network that all members of a test share. A member's host is named after its peer address.
func networkOf(t testing.TB) *nettest.Network {
	fresh := nettest.NewNetwork()
	fresh.Delay(latency)
	network, loaded := networks.LoadOrStore(t, fresh)
	if !loaded {
		t.Cleanup(func() { networks.Delete(t) })
	}
	return network.(*nettest.Network)
}

// port is a peer port on the test's network. It responds with 503 while it has no handler.
type port struct {
	address, url string
	handler      atomic.Pointer[http.Handler]
	listener     net.Listener // once it is closed, new connections are refused
}

// listen opens a port until the end of the test.
func listen(t testing.TB, address string) *port {
	t.Helper()
	p := &port{address: address, url: "http://" + address}
	listener, err := networkOf(t).Host(address).Listen(address)
	noError(t, err)
	p.listener = listener
	var running sync.WaitGroup // Close does not wait for the goroutines of connections, which a bubble would report as leaks
	server := &http.Server{Handler: p, ConnState: func(_ net.Conn, state http.ConnState) {
		switch state {
		case http.StateNew:
			running.Add(1)
		case http.StateClosed, http.StateHijacked:
			running.Done()
		}
	}}
	running.Go(func() { _ = server.Serve(listener) })
	t.Cleanup(func() {
		_ = server.Close()
		running.Wait()
	})
	return p
}

// alias makes the port reachable at a second address, and returns its URL.
func (p *port) alias(t testing.TB, address string) string {
	t.Helper()
	second := listen(t, address)
	second.serve(p)
	return second.url
}

func (p *port) serve(handler http.Handler) { p.handler.Store(&handler) }

func (p *port) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if handler := p.handler.Load(); handler != nil {
		(*handler).ServeHTTP(w, r)
	} else {
		http.Error(w, "not running", http.StatusServiceUnavailable)
	}
}

// trio is a cluster of three members on the test's network.
type trio struct {
	network *nettest.Network
	cfgs    [3]*config.Config
	members [3]*Member
	ports   [3]*port
}

// newTrio configures three members, but does not start them. adapt may be nil.
func newTrio(t testing.TB, adapt func(*config.Config)) *trio {
	t.Helper()
	c := &trio{network: networkOf(t)}
	var initial []string
	for i := range c.ports {
		c.ports[i] = listen(t, fmt.Sprint("127.0.0.1:", 1000+i))
		initial = append(initial, fmt.Sprintf("m%d=%s", i, c.ports[i].url))
	}
	for i := range c.cfgs {
		c.cfgs[i] = memberConfig(t, fmt.Sprint("m", i), c.ports[i].url)
		c.cfgs[i].Cluster.InitialCluster = strings.Join(initial, ",")
		if adapt != nil {
			adapt(c.cfgs[i])
		}
	}
	return c
}

// attach makes m member i, and serves its peer port.
func (c *trio) attach(i int, m *Member) {
	c.members[i] = m
	c.ports[i].serve(m.PeerHandler())
}

// launch starts a member, and does not wait until it is ready.
func (c *trio) launch(t testing.TB, i int) {
	t.Helper()
	c.attach(i, startMember(t, c.cfgs[i]))
}

// start starts members, and waits until they are ready.
func (c *trio) start(t testing.TB, ids ...int) {
	t.Helper()
	for _, i := range ids {
		c.launch(t, i)
	}
	for _, i := range ids {
		NewWithT(t).Eventually(c.members[i].Ready(), soon).Should(BeClosed())
	}
}

func (c *trio) stop(i int) {
	c.members[i].Stop()
	c.ports[i].handler.Store(nil)
}

func (c *trio) stopAll() {
	for i := range c.members {
		c.stop(i)
	}
}

// leader returns the index of the leader, or -1 if the running members do not agree on one.
func (c *trio) leader() int {
	leads, known := -1, uint64(0)
	for i, m := range c.members {
		if c.ports[i].handler.Load() == nil {
			continue
		}
		leader := m.Node.Leader()
		if leader == 0 || known != 0 && leader != known {
			return -1
		}
		if known = leader; leader == m.ID {
			leads = i
		}
	}
	return leads
}

// awaitLeader waits until the running members agree on a leader, and returns its index.
func (c *trio) awaitLeader(t testing.TB) (leads int) {
	t.Helper()
	NewWithT(t).Eventually(func() int { leads = c.leader(); return leads }, soon).ShouldNot(Equal(-1))
	return leads
}

// leaderAndFollower waits until the running members agree on a leader, and returns it and a follower.
func (c *trio) leaderAndFollower(t testing.TB) (leader, follower *Member) {
	t.Helper()
	leader = c.members[c.awaitLeader(t)]
	for i, m := range c.members {
		if m != leader && c.ports[i].handler.Load() != nil {
			follower = m
		}
	}
	return leader, follower
}

func (c *trio) indexOf(m *Member) int { return slices.Index(c.members[:], m) }

// isolate partitions a member from the others until heal. Messages in flight are lost.
func (c *trio) isolate(i int) {
	c.eachLink(i, c.network.Cut)
	c.resetConnections(i)
}

func (c *trio) heal() {
	for i := range c.ports {
		c.eachLink(i, c.network.Heal)
	}
}

func (c *trio) resetConnections(i int) { c.eachLink(i, c.network.Break) }

// eachLink calls f with the hosts of member i and each of its peers.
func (c *trio) eachLink(i int, f func(a, b string)) {
	for _, p := range c.ports {
		if p != c.ports[i] {
			f(c.ports[i].address, p.address)
		}
	}
}
