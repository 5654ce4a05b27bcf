package miswired

import (
	"net/url"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"quoin.dev/server/internal/base/health"
	"quoin.dev/storage/state/membership"
)

var listensWithTLS = []url.URL{{Scheme: "https", Host: "0.0.0.0:2380"}}

func TestOnlyACertainlyWrongSchemeCounts(t *testing.T) {
	for _, c := range []struct {
		name   string
		listed []string
		wrong  bool
	}{
		{"the same scheme", []string{"https://a:2380"}, false},
		{"another scheme", []string{"http://a:2380"}, true},
		{"a port that may be a proxy's", []string{"http://a:80"}, false},
		{"one of two URLs works", []string{"http://a:2380", "https://b:2380"}, false},
		{"not a member yet", nil, false},
	} {
		NewWithT(t).Expect(wrongScheme(c.listed, listensWithTLS)).To(Equal(c.wrong), c.name)
	}
}

func TestWrongSchemeLastsUntilTheMemberListIsUpdated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, c, state := NewWithT(t), checkerOf("http://a:2380"), health.New(zap.NewNop())
		core, lines := observer.New(zap.WarnLevel)
		c.Logger, c.Config.ListenPeerURLs = zap.New(core), listensWithTLS
		go c.GuardScheme(t.Context(), state)
		time.Sleep(5 * checkInterval)
		w.Expect(lines.Len()).To(Equal(1), "it warns once")
		w.Expect(state.Reason(health.PeerScheme)).To(MatchError(errPeerScheme))
		c.Cluster().Seed([]membership.Member{{ID: 1, PeerURLs: []string{"https://a:2380"}}})
		time.Sleep(2 * checkInterval)
		w.Expect(state.Reason(health.PeerScheme)).To(Succeed())
	})
}
