package miswired

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/data/store"
	"quoin.dev/storage/state/membership"
)

// checkerOf returns the checker of a member that its cluster knows by the given peer URLs.
func checkerOf(peerURLs ...string) AddressChecker {
	cluster := membership.New(store.Discard{}, membership.Options{})
	cluster.Seed([]membership.Member{{ID: 1, PeerURLs: peerURLs}})
	cfg := config.Default()
	cfg.Cluster.AdvertiseClientURLs = nil
	return AddressChecker{
		ID: 1, Config: cfg, Resolver: net.DefaultResolver,
		Cluster: func() *membership.Cluster { return cluster }, HasLeader: func() bool { return true },
	}
}

// with returns a copy with a changed configuration.
func (c *AddressChecker) with(change func(*config.Config)) *AddressChecker {
	c = &AddressChecker{ID: c.ID, Config: new(*c.Config), Resolver: c.Resolver, Cluster: c.Cluster, HasLeader: c.HasLeader}
	change(c.Config)
	return c
}

func TestPeerURLsThatDoNotDiffer(t *testing.T) {
	w := NewWithT(t)
	m := checkerOf("http://127.0.0.1:1")
	give := func(urls ...string) *warning {
		t.Helper()
		return m.with(func(cfg *config.Config) {
			cfg.Cluster.InitialAdvertisePeerURLs = parseURLs(t, urls...)
			cfg.ListenPeerURLs = nil // so that nothing is dialed
		}).peerURLsDiffer(t.Context())
	}
	w.Expect(give("http://127.0.0.1:1")).To(BeNil())
	w.Expect(give("http://127.0.0.1:1/")).To(BeNil())
	w.Expect(give("http://localhost:1")).To(BeNil())
	w.Expect(give("http://localhost:2")).NotTo(BeNil())
	w.Expect(give(config.DefaultListenPeerURL)).To(BeNil(), "the flag was not given")

	m = checkerOf("http://127.0.0.1:1", "http://127.0.0.1:2")
	w.Expect(give("http://127.0.0.1:2", "http://127.0.0.1:1")).To(BeNil())
	w.Expect(give("http://127.0.0.1:1")).NotTo(BeNil())
}

func TestAddressesWhereNobodyListens(t *testing.T) {
	w := NewWithT(t)
	open, err := net.Listen("tcp", "127.0.0.1:0")
	w.Expect(err).NotTo(HaveOccurred())
	defer open.Close()
	closed, err := net.Listen("tcp", "127.0.0.1:0")
	w.Expect(err).NotTo(HaveOccurred())
	w.Expect(closed.Close()).To(Succeed())
	m := checkerOf("http://" + open.Addr().String())
	w.Expect(m.unreachable(t.Context())).To(BeNil())

	m = checkerOf("http://" + closed.Addr().String())
	found := m.unreachable(t.Context())
	w.Expect(found).NotTo(BeNil())
	w.Expect(found.fields).To(ContainElement(zap.Strings("advertised", []string{"http://" + closed.Addr().String()})))
	for _, host := range []string{"0.0.0.0", "127.0.0.1"} { // where it listens is not called
		_, port, err := net.SplitHostPort(closed.Addr().String())
		w.Expect(err).NotTo(HaveOccurred())
		there := m.with(func(cfg *config.Config) {
			cfg.ListenPeerURLs = []url.URL{{Scheme: "http", Host: net.JoinHostPort(host, port)}}
		})
		w.Expect(there.unreachable(t.Context())).To(BeNil())
	}
	private := m.with(func(cfg *config.Config) { cfg.ListenPeerURLs = nil })
	w.Expect(private.unreachable(t.Context())).To(BeNil())
}

// An outdated flag is no move while the listed URL still leads somewhere, for example to a proxy.
func TestMovedOnlyIfTheListedURLIsDead(t *testing.T) {
	w := NewWithT(t)
	proxy, err := net.Listen("tcp", "127.0.0.1:0")
	w.Expect(err).NotTo(HaveOccurred())
	listed := checkerOf("http://" + proxy.Addr().String())
	movedTo := func() []string {
		c := listed.with(func(cfg *config.Config) {
			cfg.Cluster.InitialAdvertisePeerURLs = []url.URL{{Scheme: "http", Host: "127.0.0.1:2"}}
		})
		w.Expect(c.peerURLsDiffer(t.Context())).NotTo(BeNil())
		return c.MovedTo()
	}
	w.Expect(movedTo()).To(BeEmpty())
	proxy.Close()
	w.Expect(movedTo()).To(ConsistOf("http://127.0.0.1:2"))
}

func parseURLs(t *testing.T, urls ...string) (parsed []url.URL) {
	for _, raw := range urls {
		u, err := url.Parse(raw)
		NewWithT(t).Expect(err).NotTo(HaveOccurred())
		parsed = append(parsed, *u)
	}
	return parsed
}

// ports returns a listener, and a URL that refuses connections. A connection occupies its port, so that no other test can take it.
func ports(t *testing.T) (listener net.Listener, refusing string) {
	w := NewWithT(t)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	w.Expect(err).NotTo(HaveOccurred())
	client, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}}).Dial("tcp", listener.Addr().String())
	w.Expect(err).NotTo(HaveOccurred())
	server, err := listener.Accept()
	w.Expect(err).NotTo(HaveOccurred())
	t.Cleanup(func() { w.Expect(errors.Join(client.Close(), server.Close(), listener.Close())).To(Succeed()) })
	return listener, "http://" + client.LocalAddr().String()
}

// observe returns a function that returns what c has logged so far, each message after the time since this call.
func observe(c *AddressChecker) func() []string {
	core, logs := observer.New(zap.InfoLevel)
	c.Logger = zap.New(core)
	start := time.Now()
	return func() (lines []string) {
		for _, line := range logs.All() {
			lines = append(lines, fmt.Sprint(line.Time.Sub(start), " ", line.Message))
		}
		return lines
	}
}

func TestWarningStartsAfterTheGraceAndRepeatsUntilItIsSolved(t *testing.T) {
	for _, c := range []struct {
		lasts, shutdown time.Duration
		want            []string
	}{
		{startupGrace, time.Hour, nil},
		{90 * time.Second, time.Hour, []string{"5s problem", "1m5s problem", "1m30s solved"}},
		{time.Hour, 10500 * time.Millisecond, []string{"5s problem"}},
	} {
		synctest.Test(t, func(t *testing.T) {
			checker, start := new(AddressChecker), time.Now()
			logged := observe(checker)
			ctx, cancel := context.WithTimeout(t.Context(), c.shutdown)
			defer cancel()
			checker.warnWhile(ctx, startupGrace, func(ctx context.Context) *warning {
				if time.Since(start) >= c.lasts || ctx.Err() != nil { // a canceled dial is not refused
					return nil
				}
				return &warning{text: "problem", solved: "solved"}
			})
			NewWithT(t).Expect(logged()).To(Equal(c.want))
		})
	}
}

func TestRunReportsAMoveAndThenADeadClientURL(t *testing.T) {
	_, old := ports(t)
	_, moved := ports(t)
	_, client := ports(t)
	synctest.Test(t, func(t *testing.T) {
		w, c := NewWithT(t), checkerOf(old)
		c.Config.ListenPeerURLs, c.Config.Cluster.InitialAdvertisePeerURLs = parseURLs(t, moved), parseURLs(t, moved)
		c.Config.ListenClientURLs, c.Config.Cluster.AdvertiseClientURLs = parseURLs(t, old), parseURLs(t, client)
		logged := observe(&c)
		go c.Run(t.Context(), nil)
		time.Sleep(startupGrace + checkInterval/2)
		w.Expect(c.MovedTo()).To(HaveExactElements(moved))
		c.Cluster().Seed([]membership.Member{{ID: 1, PeerURLs: []string{moved}}})
		time.Sleep(startupGrace + checkInterval)
		w.Expect(c.MovedTo()).To(BeEmpty())
		w.Expect(logged()).To(HaveExactElements(HavePrefix("5s --initial-advertise-peer-urls differs"),
			HavePrefix("6s the member list now matches"), "11s an advertised URL of this member refuses connections"))
	})
}

func TestWithoutALeaderTheWarningExplainsHowToGetOne(t *testing.T) {
	listener, given := ports(t)
	for _, hasLeader := range []bool{false, true} {
		w, c := NewWithT(t), checkerOf("http://"+listener.Addr().String())
		c.Config.Cluster.InitialAdvertisePeerURLs, c.HasLeader = parseURLs(t, given), func() bool { return hasLeader }
		found := c.peerURLsDiffer(t.Context())
		w.Expect(slices.ContainsFunc(found.fields, func(f zap.Field) bool { return f.Key == "first" })).To(Equal(!hasLeader))
		w.Expect(c.MovedTo()).To(BeEmpty(), "the listed URL accepts connections")
	}
}

func TestExplicitFlagCountsEvenWithItsDefaultValue(t *testing.T) {
	args := []string{"--initial-advertise-peer-urls=" + config.DefaultListenPeerURL}
	cfg, err := config.Parse(args, func(string) (string, bool) { return "", false })
	NewWithT(t).Expect(err).NotTo(HaveOccurred())
	NewWithT(t).Expect((&AddressChecker{Config: cfg}).peerURLsConfigured()).To(BeTrue())
}

func TestListensAtIsCertain(t *testing.T) {
	noDNS := func(context.Context, string, string) (net.Conn, error) { return nil, errors.New("no DNS") }
	c := &AddressChecker{Resolver: &net.Resolver{PreferGo: true, Dial: noDNS}}
	for _, tt := range []struct {
		advertised, listen string
		want               bool
	}{
		{"http://127.0.0.1:1", "http://0.0.0.0:1", true},
		{"http://127.0.0.1:2", "http://0.0.0.0:1", false},
		{"http://192.0.2.77:1", "http://0.0.0.0:1", false},
		{"http://unknown.invalid:1", "http://0.0.0.0:1", false},
		{"http://192.0.2.77:1", "http://192.0.2.77:1", true},
		{"http://127.0.0.1:1", "http://192.0.2.77:1", false},
		{"://", "http://0.0.0.0:1", false},
	} {
		NewWithT(t).Expect(c.listensAt(t.Context(), tt.advertised, parseURLs(t, tt.listen))).To(Equal(tt.want), "%+v", tt)
	}
}

func TestDialChecksOnlyTCPAndLeavesNoConnection(t *testing.T) {
	w := NewWithT(t)
	listener, refusing := ports(t)
	w.Expect(refuses(t.Context(), refusing)).To(BeTrue())
	w.Expect(dial(t.Context(), strings.Replace(refusing, "http", "unix", 1))).To(Succeed())
	w.Expect(dial(t.Context(), "://")).To(Succeed())

	w.Expect(dial(t.Context(), "http://"+listener.Addr().String())).To(Succeed())
	conn, err := listener.Accept()
	w.Expect(err).NotTo(HaveOccurred())
	defer conn.Close()
	w.Expect(io.ReadAll(conn)).To(BeEmpty())
}
