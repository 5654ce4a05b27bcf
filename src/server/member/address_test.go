package member

import (
	"net/url"
	"testing"

	. "github.com/onsi/gomega"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"quoin.dev/server/config"
)

// startWithLogs starts a member, and records its log messages.
func startWithLogs(t *testing.T, cfg *config.Config) (*Member, *observer.ObservedLogs) {
	t.Helper()
	core, logs := observer.New(zap.InfoLevel)
	m := startWith(t, Options{Config: cfg, Logger: zap.New(core)})
	return m, logs
}

func TestChangedPeerURLIsLogged(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		cfg := memberConfig(t, "m0", "http://127.0.0.1:1")
		startReady(t, cfg).Stop()

		cfg.Cluster.InitialAdvertisePeerURLs = []url.URL{{Scheme: "http", Host: "127.0.0.1:2"}}
		m, logs := startWithLogs(t, cfg)
		const text = "--initial-advertise-peer-urls differs from this member's peer URLs in the member list; the flag is ignored after the first start"
		w.Eventually(func() int { return logs.FilterMessage(text).Len() }, soon).Should(Equal(1))
		fields := logs.FilterMessage(text).All()[0].ContextMap()
		w.Expect(fields).To(HaveKeyWithValue("peer-urls-in-the-cluster", []any{"http://127.0.0.1:1"}))
		w.Expect(fields).To(HaveKeyWithValue("initial-advertise-peer-urls", []any{"http://127.0.0.1:2"}))
		w.Expect(fields).To(HaveKeyWithValue("if-the-member-has-moved", MatchRegexp(`^quoinctl member update [0-9a-f]+ --peer-urls=http://127.0.0.1:2$`)))

		_, err := m.Reconfig.Update(t.Context(), m.ID, []string{"http://127.0.0.1:2"})
		w.Expect(err).NotTo(HaveOccurred())
		w.Eventually(func() int {
			return logs.FilterMessage("the member list now matches --initial-advertise-peer-urls").Len()
		}, soon).Should(Equal(1))
	})
}

// If all members have moved, there is no leader that could update their peer URLs.
func TestChangedPeerURLWithoutALeaderLogsRecoverySteps(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := newTrio(t, nil)
		c.start(t, 0, 1, 2)
		for i := range c.members {
			c.stop(i)
		}
		c.cfgs[0].Cluster.InitialAdvertisePeerURLs = []url.URL{{Scheme: "http", Host: "127.0.0.1:2"}}
		_, logs := startWithLogs(t, c.cfgs[0])
		moved := func() []observer.LoggedEntry {
			return logs.FilterMessageSnippet("differs from this member's peer URLs").All()
		}
		w.Eventually(moved, soon).Should(HaveLen(1))
		w.Expect(moved()[0].ContextMap()).To(HaveKeyWithValue("first", And(ContainSubstring("old addresses"), ContainSubstring("--force-new-cluster"))))
	})
}
