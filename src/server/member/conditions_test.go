package member

import (
	"errors"
	"net/http"
	"strings"
	"testing"

	. "github.com/onsi/gomega"

	"quoin.dev/server/internal/base/health"
	"quoin.dev/storage/state/apply"
	"quoin.dev/storage/state/membership"
)

func TestWhatEachConditionAllows(t *testing.T) {
	simulate(t, func(t *testing.T) {
		golden := [health.Conditions]string{
			health.Damaged:       "damaged:",
			health.Contradicted:  "diverged: backup",
			health.Diverged:      "diverged: backup",
			health.Rejoining:     "rejoining: repair",
			health.Resuming:      "rejoining:",
			health.Differs:       "differs: accept",
			health.Disputed:      "unconfirmed:",
			health.Bootstrapping: "other_cluster: repair backup",
			health.OtherCluster:  "other_cluster: accept read write repair backup",
			health.PeerScheme:    "peer_scheme: accept read write repair backup",
			health.DiskStalled:   "disk_stalled: accept read write repair backup",
			health.DiskHung:      "disk_stalled: accept read write repair backup",
			health.Stopped:       "stopped: accept read write repair backup",
		}
		w := NewWithT(t)
		m := startReady(t, singleConfig(t))
		w.Expect(m.Arbiter.CompareFirst(soonCtx(t))).To(Succeed())
		w.Eventually(m.allowed, soon).WithArguments(t).Should(Equal("ready accept read write repair backup"))
		for c := range health.Conditions {
			w.Eventually(func() string { // the condition's detector may end it at any time
				m.Health.Set(c, errors.New("evidence"))
				return m.allowed(t)
			}, soon).Should(Equal(golden[c]), c.String())
			m.Health.Set(c, nil)
		}
	})
}

// allowed returns the codes in the member's metrics, and the actions that succeed.
func (m *Member) allowed(t *testing.T) string {
	var words []string
	for code, holds := range m.Figures(t.Context()).Conditions {
		if holds {
			words = append(words, code+":")
		}
	}
	try := func(action string, err error) {
		if err == nil {
			words = append(words, action)
		}
	}
	try("ready", errors.Join(m.reasons()...))
	try("accept", m.NotFounded())
	try("read", m.Read(func(*apply.State) error { return nil }))
	try("write", m.do(t, putOf("k", 1)))
	try("repair", m.donor.Unfit())
	if db, err := m.Snapshots.OpenDatabase(); err == nil {
		try("backup", db.Close())
	}
	return strings.Join(words, " ")
}

// behindProxy starts a member whose peer port responds with a status to the requests that blocks selects.
func (c *trio) behindProxy(t *testing.T, i, status int, blocks func(*http.Request) bool) {
	t.Helper()
	c.members[i] = startMember(t, c.cfgs[i])
	c.putProxyBefore(i, status, blocks)
}

func (c *trio) putProxyBefore(i, status int, blocks func(*http.Request) bool) {
	handler := c.members[i].PeerHandler()
	proxy := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if blocks(r) {
			w.WriteHeader(status)
		} else {
			handler.ServeHTTP(w, r)
		}
	})
	c.ports[i].serve(proxy)
}

func TestMemberThatCannotCallItsPeersServes(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newTrio(t, nil)
		c.launch(t, 0)
		id := membership.FormatID(c.members[0].ID)
		for i := 1; i < 3; i++ {
			c.behindProxy(t, i, http.StatusBadGateway, func(r *http.Request) bool {
				return r.Header.Get("X-Server-From") == id || r.URL.Path == "/members/hashkv"
			})
		}
		NewWithT(t).Eventually(c.members[0].Health.Compared(), soon).Should(BeClosed())
		c.members[0].put(t, "a", "1")
		expectServes(t, c.members[0], "a", "1")
	})
}

func TestProxyThatPassesOnlyTheRoutesOfEtcd(t *testing.T) {
	t.Parallel()
	for _, status := range []int{http.StatusForbidden, http.StatusNotFound, http.StatusConflict, http.StatusServiceUnavailable} {
		runSimulated(t, http.StatusText(status), func(t *testing.T) {
			c := newTrio(t, nil)
			for i := range c.members {
				c.behindProxy(t, i, status, func(r *http.Request) bool { return strings.HasPrefix(r.URL.Path, "/quoin/") })
			}
			for _, m := range c.members {
				noError(t, m.Arbiter.CompareFirst(soonCtx(t)))
				m.put(t, "a", "1")
			}
		})
	}
}
