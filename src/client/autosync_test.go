package client_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/client"
	"quoin.dev/pkg/testkit"
)

func (m *member) advertise(urls ...string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.members = []*pb.Member{{Name: "m", ClientURLs: urls}}
}

// Members behind a load balancer advertise addresses that their clients cannot reach.
func TestAutoSyncKeepsTheClusterInReach(t *testing.T) {
	core, logs := observer.New(zap.InfoLevel)
	m := start(t, &member{}, listen(t))
	unreachable := testkit.UnusedAddr(t)
	m.advertise("http://" + unreachable)
	c := open(t, client.Config{AutoSyncInterval: time.Millisecond, Logger: zap.New(core)}, m)
	if _, err := c.Put(within(t), "k", "v"); err != nil {
		t.Fatal(err)
	}
	testkit.WaitFor(t, "the log says that the endpoints stay", func() bool { return logs.FilterMessageSnippet("failed to auto-sync").Len() > 0 })
	if _, err := c.Put(within(t), "k", "v"); err != nil || c.Endpoints()[0] != m.address {
		t.Errorf("error %v with endpoints %q", err, c.Endpoints())
	}
	late := start(t, &member{}, listenOn(t, unreachable))
	late.advertise("http://" + unreachable)
	testkit.WaitFor(t, "the advertised endpoint is used", func() bool { return c.Endpoints()[0] == "http://"+unreachable })
}

// A cluster that moved while its client was away is found through the endpoint that the program knows.
func TestAutoSyncReturnsToTheGivenEndpoints(t *testing.T) {
	given, old, moved := start(t, &member{}, listen(t)), start(t, &member{}, listen(t)), start(t, &member{}, listen(t))
	given.advertise(old.address)
	old.advertise(old.address)
	moved.advertise(moved.address)
	c := open(t, client.Config{AutoSyncInterval: time.Millisecond}, given)
	testkit.WaitFor(t, "the advertised endpoint is used", func() bool { return slices.Equal(c.Endpoints(), []string{old.address}) })
	given.advertise(moved.address)
	old.server.Stop()
	testkit.WaitFor(t, "the cluster is found again", func() bool { return slices.Equal(c.Endpoints(), []string{moved.address}) })
	testkit.WaitFor(t, "requests go there", func() bool { return rounds(t, c, 3, moved)[0] == 3 })
}

// Members that nobody told their address advertise localhost, where the client may have another cluster.
func TestAutoSyncStaysWithItsCluster(t *testing.T) {
	core, logs := observer.New(zap.InfoLevel)
	m, second := start(t, &member{cluster: 1}, listen(t)), start(t, &member{cluster: 1}, listen(t))
	stranger := start(t, &member{cluster: 2}, listen(t))
	m.advertise(stranger.address)
	second.advertise(stranger.address, second.address)
	c := open(t, client.Config{AutoSyncInterval: time.Millisecond, Logger: zap.New(core)}, m)
	testkit.WaitFor(t, "the log says that the endpoints stay", func() bool { return logs.FilterMessageSnippet("failed to auto-sync").Len() > 0 })
	if why := fmt.Sprint(logs.All()[0].ContextMap()["error"]); !strings.Contains(why, "another cluster") {
		t.Errorf("logged %q", why)
	}
	m.advertise(stranger.address, second.address)
	testkit.WaitFor(t, "only the member of the cluster is used", func() bool { return slices.Equal(c.Endpoints(), []string{second.address}) })
	if stranger.lists.Load() != 0 {
		t.Error("the stranger was asked for its members")
	}
}
