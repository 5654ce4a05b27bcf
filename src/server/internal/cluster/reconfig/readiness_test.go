package reconfig

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"quoin.dev/pkg/vfs/vfstest"
	"quoin.dev/server/config"
	"quoin.dev/server/internal/consensus/leadership"
	"quoin.dev/storage/state/membership"
)

// network treats a request as the name of its host says.
type network struct{}

func (network) RoundTrip(r *http.Request) (*http.Response, error) {
	switch host := r.URL.Hostname(); {
	case host == "up", host == "learner", host == "balancer", host == "peer-port-blocked" && r.URL.Scheme == "https":
		return httptest.NewRecorder().Result(), nil
	case host == "rejects":
		return nil, io.EOF
	case host == "stopped":
		return nil, syscall.ECONNREFUSED
	}
	<-r.Context().Done()
	return nil, r.Context().Err()
}

func TestTooFewRun(t *testing.T) {
	for _, c := range []struct {
		peers   string
		leftAgo time.Duration
		want    bool
	}{
		{"", 0, false},
		{"stopped", 0, true},
		{"stopped stopped", time.Second, true},
		{"stopped stopped learner", 0, true},
		{"stopped up", 0, false},
		{"stopped connected", 0, false},
		{"stopped emptied", 0, true},
		{"rejects rejects", 0, false},
		{"silent silent", 0, true},
		{"silent silent", time.Second, false},
		{"silent silent", restartWindow, true},
		{"silent peer-port-blocked", 0, false},
		{"silent calls-in", 0, false},
		{"connected silent stopped stopped", 0, true},
		{"connected rejects stopped stopped", 0, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			kinds := strings.Fields("unused self " + c.peers) // by ID
			checker := newChecker(kinds)
			if c.leftAgo > 0 {
				checker.Left()
			}
			checker.Started = time.Now().Add(c.leftAgo)
			if got, reason := checker.TooFewRun(t.Context()); got != c.want {
				t.Errorf("%+v: %s", c, reason)
			}
		})
	}
}

func newChecker(kinds []string) *ReadinessChecker {
	cluster := membership.New(nil, membership.Options{})
	c := &ReadinessChecker{
		Config: config.Default(), FS: vfstest.NewMem(),
		Rejoining:   func(id uint64) bool { return kinds[id] == "emptied" },
		LastFailure: func(uint64) (time.Time, error) { return time.Time{}, nil },
		Topology: leadership.Topology{ID: 1, Cluster: func() *membership.Cluster { return cluster }, ActiveSince: func(id uint64) (since time.Time) {
			if kinds[id] == "connected" || kinds[id] == "emptied" {
				since = time.Now()
			}
			return since
		}},
	}
	c.Config.DataDir, c.Peers.HTTP = "/data", &http.Client{Transport: network{}}
	_ = c.FS.MkdirAll(c.Config.MemberDir(), 0o700)
	var members []membership.Member
	call := httptest.NewRequest(http.MethodGet, "/", nil)
	for id := uint64(1); id < uint64(len(kinds)); id++ {
		address := fmt.Sprint(kinds[id], ":", id)
		members = append(members, membership.Member{
			ID: id, IsLearner: kinds[id] == "learner", PeerURLs: []string{"http://" + address}, ClientURLs: []string{"https://" + address, "https://balancer"},
		})
		if kinds[id] == "calls-in" {
			call.Header.Set("X-Server-From", membership.FormatID(id))
		}
	}
	cluster.Seed(members)
	c.Observe(http.NotFoundHandler()).ServeHTTP(httptest.NewRecorder(), call)
	return c
}
