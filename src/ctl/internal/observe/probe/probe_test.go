package probe

import (
	"crypto/tls"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/ctl/internal/observe/diagnosis"
	"quoin.dev/pkg/tlsfiles/certtest"
)

func TestFaultsAfterTheFirstRound(t *testing.T) {
	for name, test := range map[string]struct {
		fault func(m []*member)
		want  diagnosis.Verdict
	}{
		"configured endpoint dies":         {func(m []*member) { m[0].server.Stop() }, diagnosis.AtRisk},
		"member freezes":                   {func(m []*member) { m[0].frozen.Store(true) }, diagnosis.AtRisk},
		"one read hangs":                   {func(m []*member) { m[0].readsHang.Store(true) }, diagnosis.Healthy},
		"another cluster takes an address": {func(m []*member) { m[1].clusterID.Store(7) }, diagnosis.AtRisk},
		"leader dies": {func(m []*member) {
			m[2].server.Stop()
			m[0].readsHang.Store(true)
			m[1].readsHang.Store(true)
		}, diagnosis.Unavailable},
	} {
		t.Run(name, func(t *testing.T) {
			c, cfg := startCluster(t)
			p := newProber(t, cfg)
			test.fault(c.members)
			expect(t, p, test.want)
			c.token.Add(1)
			expect(t, p, test.want)
			if n := c.logins.Load(); n != 2 {
				t.Errorf("%d logins, want the first and one renewal", n)
			}
		})
	}
}

func TestRejectedPasswordIsNotRetriedEveryRound(t *testing.T) {
	c, cfg := startCluster(t)
	cfg.Password = "wrong"
	p := New(cfg, time.Minute)
	defer p.Close()
	for range 2 {
		if _, err := p.Facts(); !errors.Is(err, rpctypes.ErrAuthFailed) || c.logins.Load() != 1 {
			t.Fatalf("error %v after %d logins", err, c.logins.Load())
		}
	}
}

func TestAlarmsAreListedOnlyWhenReported(t *testing.T) {
	c, cfg := startCluster(t)
	p := newProber(t, cfg)
	expect(t, p, diagnosis.Healthy)
	if n := c.alarmLists.Load(); n != 3 {
		t.Errorf("alarms were listed %d times, want once at each member", n)
	}
	c.alarm.Store(true)
	expect(t, p, diagnosis.Unavailable)
}

func TestFirstRoundTestsWrites(t *testing.T) {
	stall := func(m *member) {
		m.writesHang.Store(true)
		m.onStatus = func(s *pb.StatusResponse) {
			s.Errors = []string{"etcdserver: this member's disk is stalled: a write took too long"}
		}
	}
	refuse := func(err error) func([]*member) {
		return func(m []*member) { m[0].alarmErr, m[1].alarmErr, m[2].alarmErr = err, err, err }
	}
	for name, test := range map[string]struct {
		fault   func(m []*member)
		timeout time.Duration
		want    diagnosis.Verdict
	}{
		"a disk has stalled unnoticed":     {func(m []*member) { m[1].writesHang.Store(true) }, 2 * time.Second, diagnosis.AtRisk},
		"a known stall causes no wait":     {func(m []*member) { stall(m[0]) }, time.Hour, diagnosis.AtRisk},
		"all disks are stalled":            {func(m []*member) { stall(m[0]); stall(m[1]); stall(m[2]) }, time.Hour, diagnosis.Unavailable},
		"all writes time out":              {refuse(rpctypes.ErrGRPCTimeout), time.Hour, diagnosis.Unavailable},
		"the user may not list the alarms": {refuse(rpctypes.ErrGRPCPermissionDenied), time.Hour, diagnosis.Healthy},
		"the leader changes":               {refuse(rpctypes.ErrGRPCTimeoutDueToLeaderFail), time.Hour, diagnosis.Healthy},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, cfg := startCluster(t)
			test.fault(c.members)
			p := New(cfg, test.timeout)
			defer p.Close()
			expect(t, p, test.want)
		})
	}
}

func TestCertificateRotation(t *testing.T) {
	ca, now := certtest.New(t, "ca"), time.Now().Truncate(time.Second)
	issue := func(life time.Duration) *tls.Certificate {
		return &ca.ClientConfig(ca.Issue("m", certtest.Valid(now.Add(-2*time.Hour), now.Add(life)))).Certificates[0]
	}
	first, second, expired := issue(time.Hour), issue(2*time.Hour), issue(-time.Hour)
	var served atomic.Pointer[tls.Certificate]
	served.Store(first)
	_, cfg := startCluster(t, grpc.Creds(credentials.NewTLS(&tls.Config{
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return served.Load(), nil },
	})))
	cfg.TLS = ca.ClientConfig()
	p := newProber(t, cfg)
	check := func(want *tls.Certificate) {
		t.Helper()
		if got := p.Certificates(expect(t, p, diagnosis.Healthy).Members); len(got) != 3 || !got[1].Equal(want.Leaf.NotAfter) {
			t.Fatalf("got %v, want %v", got, want.Leaf.NotAfter)
		}
	}
	refresh := func() { p.target(cfg.Endpoints[0]).dialed = now.Add(-handshakeInterval) }
	served.Store(second)
	check(first) // the connection was kept
	refresh()
	check(second)
	served.Store(expired)
	refresh()
	expect(t, p, diagnosis.AtRisk)
}

// Only a diagnosis may pick one of two clusters. Commands that change members must not.
func TestMembersOfTwoClusters(t *testing.T) {
	_, cfg := startCluster(t)
	other, otherCfg := startCluster(t)
	other.members[0].clusterID.Store(7)
	cfg.Endpoints = []string{cfg.Endpoints[0], otherCfg.Endpoints[0]}
	other.members[0].noAuth = true
	p := New(cfg, time.Minute)
	defer p.Close()
	if members, err := p.Members(); err == nil || !strings.Contains(err.Error(), "is in cluster 7") {
		t.Errorf("got %v, %v", members, err)
	}
}

// Members may advertise a load balancer's URL beside their own.
func TestSharedURLBesideOwnOnes(t *testing.T) {
	c, cfg := startCluster(t)
	for _, m := range c.listed[1:] {
		m.ClientURLs = append(m.ClientURLs, cfg.Endpoints[0])
	}
	newProber(t, cfg)
}

// If only one member can be asked, a write that hangs there says nothing about the others' disks. Its report on them does.
func TestOnlyOneMemberInReach(t *testing.T) {
	const up, stalled, down = `"connected":true`, `"connected":true,"stalled":true`, `"cause":"refused"`
	for _, test := range []struct {
		second, third string
		write         error
		want          diagnosis.Verdict
	}{
		{up, up, nil, diagnosis.Healthy},
		{up, up, rpctypes.ErrGRPCTimeout, diagnosis.AtRisk},
		{stalled, up, nil, diagnosis.AtRisk},
		{down, up, nil, diagnosis.AtRisk},
		{down, stalled, rpctypes.ErrGRPCTimeout, diagnosis.Unavailable},
		{stalled, stalled, rpctypes.ErrGRPCTimeout, diagnosis.Unavailable},
	} {
		c, cfg := startCluster(t)
		for _, m := range c.listed {
			m.ClientURLs = cfg.Endpoints
		}
		c.members[0].trailer = `{"member":1,"links":[{"peer":2,` + test.second + `},{"peer":3,` + test.third + `}]}`
		c.members[0].alarmErr = test.write
		p := New(cfg, time.Minute)
		f, err := p.Facts()
		if r := diagnosis.Judge(f); err != nil || r.Verdict != test.want {
			t.Errorf("%+v: got %s, %q, %v", test, r.Summary(), r.Reasons, err)
		}
		p.Close()
	}
}

// A gRPC proxy lists itself, without an ID, in place of the members.
func TestProxyIsNotTakenForACluster(t *testing.T) {
	c, cfg := startCluster(t)
	c.members[0].ownList = []*pb.Member{{Name: "proxy", ClientURLs: cfg.Endpoints}}
	p := New(cfg, time.Minute)
	defer p.Close()
	if _, err := p.Facts(); !errors.Is(err, errProxy) {
		t.Errorf("got %v", err)
	}
	cfg.Endpoints = allEndpoints(c)
	newProber(t, cfg)
}
