package workload

import (
	"net/url"
	"os"
	"testing"
	"time"

	"go.uber.org/zap"

	"quoin.dev/api/rpctypes"
	"quoin.dev/pkg/testkit"
	"quoin.dev/quoin/internal/launch"
	"quoin.dev/server/config"
	"quoin.dev/server/embed"
)

// otherServer is the environment variable that names a server binary with etcd's flags. If it is set, members run as processes of that
// binary instead of in this process, and stop kills them.
const otherServer = "QUOIN_WORKLOAD_SERVER"

// testMember is the only member of a cluster, by default in this process. It can be stopped and restarted.
type testMember struct {
	Target
	dir     string
	server  *embed.Server
	process *launch.Member
}

func startMember(t *testing.T) *testMember {
	t.Helper()
	m := &testMember{Target: Target{Name: "m0", Endpoint: "127.0.0.1:0"}, dir: t.TempDir()}
	m.start(t)
	t.Cleanup(m.stop)
	return m
}

func (m *testMember) start(t *testing.T) {
	t.Helper()
	if binary := os.Getenv(otherServer); binary != "" {
		m.startProcess(t, binary)
		return
	}
	cfg := config.Default()
	cfg.Name, cfg.DataDir = m.Name, m.dir
	cfg.ListenPeerURLs, cfg.ListenClientURLs = []url.URL{{Scheme: "http", Host: "127.0.0.1:0"}}, []url.URL{{Scheme: "http", Host: m.Endpoint}}
	cfg.Cluster.InitialAdvertisePeerURLs = []url.URL{{Scheme: "http", Host: "127.0.0.1:1"}}
	cfg.Cluster.InitialCluster = m.Name + "=http://127.0.0.1:1"
	cfg.Security.BcryptCost, cfg.Storage.UnsafeNoFsync = 4, true
	server, err := embed.Start(cfg, zap.NewNop())
	if err != nil {
		t.Fatal(err)
	}
	m.server = server
	select {
	case <-server.Serving():
	case <-time.After(time.Minute):
		t.Fatal("the member does not serve")
	}
	m.Endpoint = server.ClientAddrs()[0].String()
}

func (m *testMember) startProcess(t *testing.T, binary string) {
	t.Helper()
	if m.process == nil {
		var err error
		if m.process, err = launch.New(t.Context(), m.Name, binary, m.dir, "http"); err != nil {
			t.Fatal(err)
		}
		launch.Bootstrap(m.process)
		m.process.Flags, m.Endpoint = []string{"--bcrypt-cost=4", "--unsafe-no-fsync"}, m.process.Endpoint()
	}
	if err := m.process.Launch(t.Context()); err != nil {
		t.Fatal(err)
	}
	c, _ := oneClient(t, m.Target)
	testkit.WaitFor(t, "the server answers", func() bool {
		_, err := c.read(getRequest("k"))
		return err == nil || matchesError(err, rpctypes.ErrGRPCUserEmpty)
	})
}

func (m *testMember) stop() {
	if m.process != nil {
		_ = m.process.Kill()
	}
	if m.server != nil {
		m.server.Stop()
		m.server = nil
	}
}

// unreachableTarget returns a target on whose port no process listens.
func unreachableTarget(t *testing.T) Target {
	t.Helper()
	return Target{Name: "nobody", Endpoint: testkit.UnusedAddr(t)}
}
