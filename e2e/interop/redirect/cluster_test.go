package redirect

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"testing"
	"time"

	"quoin.dev/pkg/testkit"
	"quoin.dev/quoin/e2e/interop/lab"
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
	network *lab.Network
}

type partition = lab.Partition

func start(t *testing.T, o options) *cluster {
	t.Helper()
	c := &cluster{t: t, Cluster: lab.PrepareCluster(t, 3, append(o.flags, "--bcrypt-cost=4")...)}
	for _, m := range c.Members {
		m.Binary = cmp.Or(o.binary, lab.Binary(t, "quoin"))
	}
	c.network = c.StartRelayed(t, o.roundTrip)
	ctx := lab.Context(t)
	for _, m := range c.Members {
		testkit.WaitFor(t, m.Name+" is ready", func() bool { return ready(m) })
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

func (c *cluster) block(p partition) { c.network.Blocked.Store(&p) }

func (c *cluster) isolate(m *lab.Member) { c.block(lab.Isolate(m)) }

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

// damageWAL needs a stopped member that has stored a few kilobytes.
func (c *cluster) damageWAL(m *lab.Member) {
	segment := filepath.Join(m.Dir, "member", "wal", "0000000000000000-0000000000000000.wal")
	f, err := os.OpenFile(segment, os.O_WRONLY, 0)
	must(c.t, err)
	must(c.t, errors.Join(errOf(f.WriteAt([]byte("damage"), 4000)), f.Close()))
}

func (c *cluster) heal() {
	c.network.Blocked.Store(nil)
	for _, m := range c.Members {
		c.setDisk(m, "")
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
	testkit.WaitFor(c.t, m.Name+" redirects", func() bool { return m.LogCount(line) > before })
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
