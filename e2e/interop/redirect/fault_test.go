package redirect

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"quoin.dev/client"
	"quoin.dev/pkg/testkit"
	"quoin.dev/quoin/e2e/interop/lab"
	"quoin.dev/quoin/internal/launch"
)

func TestOneBadMember(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name   string
		victim func(*cluster) *lab.Member
		fault  func(*cluster, *lab.Member)
		always bool
	}{
		{"follower receives nothing", (*cluster).follower, (*cluster).blockIncoming, true}, // its writes commit, but it never learns that
		{"follower sends nothing", (*cluster).follower, (*cluster).blockOutgoing, false},
		{"follower is isolated", (*cluster).follower, (*cluster).isolate, false},
		{"follower stalls", (*cluster).follower, (*cluster).stall, false},
		{"leader receives nothing", (*cluster).leader, (*cluster).blockIncoming, false},
		{"leader sends nothing", (*cluster).leader, (*cluster).blockOutgoing, false},
		{"leader is isolated", (*cluster).leader, (*cluster).isolate, false},
		{"leader stalls", (*cluster).leader, (*cluster).stall, true},
	} {
		if !tc.always && !all {
			continue
		}
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			c := start(t, options{binary: lab.Binary(t, string(lab.FaultyDisk)), flags: []string{waitForDisk}})
			bad, l := tc.victim(c), c.startLoad()
			var renewals <-chan *clientv3.LeaseKeepAliveResponse
			c.connectVia(bad, func(cl *countingClient) { renewals = keepAlive(t, cl, 18) })
			began := time.Now()
			c.inject(tc.fault, bad)
			settled := time.Now()
			t.Logf("settled after %v", settled.Sub(began))
			l.run(100)
			must(t, nextRenewal(renewals))
			l.expectServed(settled)
			c.heal()
			testkit.WaitFor(t, "the member is ready again", func() bool { return ready(bad) })
			l.expectExactlyOnce()
		})
	}
}

func TestClientsOfAnIsolatedMember(t *testing.T) {
	t.Parallel()
	c := start(t, options{password: true})
	bad := c.follower()
	alone := connect(t, bad)
	var events clientv3.WatchChan
	c.connectVia(bad, func(cl *countingClient) { events = cl.Watch(clientv3.WithRequireLeader(within(t, time.Minute)), "k") })
	c.inject((*cluster).isolate, bad)

	t.Run("logins and require-leader watches move", func(t *testing.T) {
		for range 10 {
			must(t, errOf(connect(t, c.Members...).Put(within(t, requestTimeout), "k", "v")))
		}
		must(t, nextEvent(events, "v"))
	})
	t.Run("serializable reads and status stay", func(t *testing.T) {
		before, ctx := redirects(t, bad), within(t, requestTimeout)
		must(t, errOf(alone.Get(ctx, "k", clientv3.WithSerializable())))
		must(t, errOf(alone.Txn(ctx).Then(clientv3.OpGet("k", clientv3.WithSerializable())).Commit()))
		must(t, errOf(alone.MemberList(ctx, clientv3.WithSerializable())))
		// Client.Status would log in again, which needs a quorum.
		must(t, errOf(clientv3.RetryMaintenanceClient(alone.Client, alone.ActiveConnection()).Status(ctx, nil)))
		if n := redirects(t, bad) - before; n != 0 {
			t.Errorf("%v redirects", n)
		}
	})
}

// A new client knows nothing about the members, and picks one by chance. Each case therefore runs several times.
func TestFirstRequest(t *testing.T) {
	t.Parallel()
	c := start(t, options{})
	bad, rounds := c.follower(), 3
	if all {
		rounds = 15
	}
	writer := connect(t, c.others(bad)...)
	c.inject((*cluster).isolate, bad)
	for _, via := range []string{"client", "proxy"} {
		for _, request := range []string{"put", "watch", "require-leader put", "require-leader watch"} {
			for range rounds {
				t.Run(via+"/"+request, func(t *testing.T) {
					endpoints := launch.ClientURLs(c.Members)
					if via == "proxy" {
						endpoints = []string{startProxy(t, endpoints)}
					}
					cl, err := client.New(client.Config{Endpoints: endpoints, Logger: zap.NewNop()})
					must(t, err)
					defer cl.Close()
					ctx := within(t, 3*time.Second)
					if strings.HasPrefix(request, "require-leader") {
						ctx = client.WithRequireLeader(ctx)
					}
					if strings.HasSuffix(request, "put") {
						must(t, errOf(cl.Put(ctx, t.Name(), "v")))
						return
					}
					events := cl.Watch(ctx, t.Name())
					must(t, errOf(writer.Put(ctx, t.Name(), "v")))
					if r := <-events; len(r.Events) != 1 {
						t.Errorf("no event: %v", r.Err())
					}
				})
			}
		}
	}
}

func startProxy(t *testing.T, endpoints []string) (url string) {
	t.Helper()
	p, err := launch.New(t.Context(), "proxy", lab.Binary(t, "quoin-proxy"), t.TempDir(), "http")
	must(t, err)
	p.AsProxy(endpoints)
	must(t, p.Launch(t.Context()))
	t.Cleanup(func() { must(t, p.Kill()) })
	must(t, p.WaitReady(lab.Context(t)))
	return p.ClientURL
}

func TestGateOff(t *testing.T) {
	t.Parallel()
	c := start(t, options{flags: []string{gateOff}})
	bad := c.follower()
	cl := connect(t, bad)
	c.isolate(bad)
	testkit.WaitFor(t, "the member has no leader", func() bool { return metric(t, "etcd_server_has_leader", bad) == 0 })
	_, err := cl.Put(within(t, 2500*time.Millisecond), "k", "v") // outlasts the time until a verdict
	timedOut := errors.Is(err, context.DeadlineExceeded) || strings.Contains(outcome(err), "deadline exceeded")
	if n := redirects(t, bad); !timedOut || n != 0 {
		t.Errorf("the put returned %v after %v redirects, want a timeout and none", err, n)
	}
}

func TestProbesAgreeOnARepairingMember(t *testing.T) {
	t.Parallel()
	c, ctx := start(t, options{}), lab.Context(t)
	bad := c.follower()
	cl := connect(t, bad)
	for i := range 20 {
		must(t, errOf(cl.Put(ctx, fmt.Sprint("k", i), strings.Repeat("v", 500))))
	}
	bad.Stop(t)
	c.damageWAL(bad)
	c.others(bad)[0].Stop(t) // the repair waits for a quorum
	must(t, bad.Launch(t.Context()))

	const reason = "repairing disk damage"
	for _, path := range []string{"/readyz", "/health"} {
		testkit.WaitFor(t, path+" reports the repair", func() bool {
			status, body := fetch(bad, path)
			return status == http.StatusServiceUnavailable && strings.Contains(body, reason)
		})
	}
	if r, err := healthpb.NewHealthClient(bad.Conn(t)).Check(within(t, time.Second), &healthpb.HealthCheckRequest{}); err == nil {
		t.Errorf("the gRPC health service returned %v, want no connection", r)
	}
	if n := metric(t, `quoin_unready{reason="repairing"}`, bad); n != 1 {
		t.Errorf("quoin_unready is %v", n)
	}
	out := lab.Run(t, "quoinctl", "", "status", "--command-timeout=1s", "--endpoints="+bad.ClientURL)
	if out.Exit == 0 || !strings.Contains(out.Stdout+out.Stderr, reason) {
		t.Errorf("quoinctl status: %+v", out)
	}
}
