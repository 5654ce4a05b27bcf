package probe

import (
	"crypto/tls"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"quoin.dev/api/rpctypes"
	"quoin.dev/ctl/diagnosis"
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
	if n := c.alarmLists.Load(); n != 1 {
		t.Errorf("alarms were listed %d times", n)
	}
	c.alarm.Store(true)
	expect(t, p, diagnosis.Unavailable)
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
	refresh := func() {
		p.target(cfg.Endpoints[0]).dialed = now.Add(-handshakeInterval)
		expect(t, p, diagnosis.Healthy)
		p.running.Wait()
	}
	served.Store(second)
	check(first) // the connection was kept
	refresh()
	check(second)
	served.Store(expired)
	refresh()
	expect(t, p, diagnosis.AtRisk)
}
