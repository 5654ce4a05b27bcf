package redirect

import (
	"cmp"
	"context"
	"io"
	"net"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"quoin.dev/pkg/testwait"
	"quoin.dev/quoin/e2e/interop/lab"
	"quoin.dev/quoin/tools/bench/link"
)

const gateOff = "--feature-gates=RedirectClients=false"

// waitForDisk makes a stalled member fall behind at once, as it otherwise does at its memory bound.
const waitForDisk = "--feature-gates=ApplyBeforeSync=false"

var all = os.Getenv("INTEROP_REDIRECT") == "all"

type options struct {
	binary    string // the default is quoin
	flags     []string
	password  bool
	roundTrip time.Duration // between peers
}

// cluster has three members, whose peer traffic passes through relays.
type cluster struct {
	*lab.Cluster
	t       *testing.T
	ids     sync.Map // the *lab.Member of each hexadecimal ID
	blocked atomic.Pointer[partition]
}

// partition reports whether data from one member to another is held back. It arrives when the partition ends, as with TCP.
type partition func(from, to *lab.Member) bool

func start(t *testing.T, o options) *cluster {
	t.Helper()
	c := &cluster{t: t, Cluster: lab.PrepareCluster(t, 3, append(o.flags, "--bcrypt-cost=4")...)}
	for _, m := range c.Members {
		address := lab.FreeAddress(t)
		listener, err := net.Listen("tcp", strings.TrimPrefix(m.PeerURL, "http://"))
		must(t, err)
		relay := &link.Link{RoundTrip: o.roundTrip, Dial: func() (net.Conn, error) {
			conn, err := net.Dial("tcp", address)
			return &peerConn{Conn: conn, c: c, server: m}, err
		}}
		go relay.Serve(t.Context(), listener)
		m.Binary, m.Extra = cmp.Or(o.binary, lab.Binary(t, "quoin")), []string{"--listen-peer-urls=http://" + address}
		must(t, m.Launch(t.Context()))
	}
	ctx := lab.Context(t)
	for _, m := range c.Members {
		must(t, m.WaitReady(ctx))
		testwait.For(t, m.Name+" is ready", func() bool { return ready(m) })
		r, err := pb.NewMaintenanceClient(m.Conn(t)).Status(ctx, &pb.StatusRequest{})
		must(t, err)
		c.ids.Store(strconv.FormatUint(r.Header.MemberId, 16), m)
	}
	if o.password {
		cl := lab.Client(t, c.Members...)
		must(t, errOf(cl.UserAdd(ctx, "root", "secret")))
		must(t, errOf(cl.UserGrantRole(ctx, "root", "root")))
		must(t, errOf(cl.AuthEnable(ctx)))
		c.Speak(lab.Identity{User: "root", Password: "secret"})
	}
	return c
}

func (c *cluster) leader() *lab.Member   { return lab.LeaderOf(c.t, c.Members...) }
func (c *cluster) follower() *lab.Member { return c.others(c.leader())[0] }

func (c *cluster) others(m *lab.Member) []*lab.Member {
	return slices.DeleteFunc(slices.Clone(c.Members), func(o *lab.Member) bool { return o == m })
}

func (c *cluster) block(p partition) { c.blocked.Store(&p) }

func (c *cluster) isolate(m *lab.Member) {
	c.block(func(from, to *lab.Member) bool { return from == m || to == m })
}

func (c *cluster) blockIncoming(m *lab.Member) {
	c.block(func(_, to *lab.Member) bool { return to == m })
}

func (c *cluster) blockOutgoing(m *lab.Member) {
	c.block(func(from, _ *lab.Member) bool { return from == m })
}

// stall needs the binary lab.FaultyDisk.
func (c *cluster) stall(m *lab.Member) { c.setDisk(m, "stall") }

func (c *cluster) setDisk(m *lab.Member, state string) {
	if err := os.WriteFile(m.Dir+".disk", []byte(state), 0o600); err != nil {
		c.t.Error(err)
	}
}

func (c *cluster) heal() {
	c.blocked.Store(nil)
	for _, m := range c.Members {
		c.setDisk(m, "")
	}
}

// peerConn is a relay's connection to a peer port.
type peerConn struct {
	net.Conn
	c        *cluster
	server   *lab.Member
	clientID atomic.Value // a string, once a request has named its sender
}

var senderHeader = regexp.MustCompile(`(?i)X-Server-From: 0*([0-9a-f]+)\r\n`)

func (p *peerConn) Write(data []byte) (int, error) {
	if m := senderHeader.FindSubmatch(data); m != nil {
		p.clientID.Store(string(m[1]))
	}
	p.c.hold(p.client(), p.server)
	return p.Conn.Write(data)
}

func (p *peerConn) Read(data []byte) (int, error) {
	n, err := p.Conn.Read(data)
	p.c.hold(p.server, p.client())
	return n, err
}

func (p *peerConn) client() *lab.Member {
	found, _ := p.c.ids.Load(p.clientID.Load())
	m, _ := found.(*lab.Member)
	return m
}

func (c *cluster) hold(from, to *lab.Member) {
	for p := c.blocked.Load(); p != nil && (*p)(from, to) && c.t.Context().Err() == nil; p = c.blocked.Load() {
		time.Sleep(20 * time.Millisecond)
	}
}

// fetch returns the status 0 if the member does not respond.
func fetch(m *lab.Member, path string) (status int, body string) {
	r, err := (&http.Client{Timeout: 10 * time.Second}).Get(m.ClientURL + path)
	if err != nil {
		return 0, err.Error()
	}
	defer r.Body.Close()
	data, _ := io.ReadAll(r.Body)
	return r.StatusCode, string(data)
}

func ready(m *lab.Member) bool {
	status, _ := fetch(m, "/readyz")
	return status == http.StatusOK
}

// metric returns the sum of the members' series that start with a prefix.
func metric(t *testing.T, prefix string, members ...*lab.Member) (sum float64) {
	t.Helper()
	for _, m := range members {
		_, body := fetch(m, "/metrics")
		series := regexp.MustCompile(`(?m)^`+regexp.QuoteMeta(prefix)+`.* (\S+)$`).FindAllStringSubmatch(body, -1)
		if series == nil {
			t.Fatalf("%s has no metric %s", m.Name, prefix)
		}
		for _, s := range series {
			value, err := strconv.ParseFloat(s[1], 64)
			must(t, err)
			sum += value
		}
	}
	return sum
}

func redirects(t *testing.T, members ...*lab.Member) float64 {
	t.Helper()
	return metric(t, "quoin_redirected_requests_total", members...)
}

// inject applies a fault, and waits until the member redirects and the others have a leader among themselves.
func (c *cluster) inject(fault func(*cluster, *lab.Member), m *lab.Member) {
	c.t.Helper()
	const line = "redirecting clients to other members"
	before := m.LogCount(line)
	fault(c, m)
	testwait.For(c.t, m.Name+" redirects", func() bool { return m.LogCount(line) > before })
	lab.LeaderOf(c.t, c.others(m)...)
}

func within(t *testing.T, timeout time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	t.Cleanup(cancel)
	return ctx
}

func errOf[T any](_ T, err error) error { return err }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
