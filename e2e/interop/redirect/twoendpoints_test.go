package redirect

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"quoin.dev/pkg/testkit"
	"quoin.dev/quoin/e2e/interop/lab"
)

// TestTwoEndpointsAndAPassword gives a client one member that serves, and one whose start does not end. Such a client logs in before each
// stream, so its rotation alone would send every login to the first and every stream to the second.
func TestTwoEndpointsAndAPassword(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		delay  func(*cluster, *lab.Member) // runs while the member is stopped
		onEtcd bool
	}{
		"catching up": {(*cluster).delaySnapshot, true},
		"cut off":     {(*cluster).isolate, true},
		"repairing":   {func(c *cluster, m *lab.Member) { c.damageWAL(m); c.isolate(m) }, false},
	} {
		servers := []string{"quoin"}
		if all && tc.onEtcd {
			servers = append(servers, string(lab.Etcd))
		}
		for _, server := range servers {
			t.Run(name+"/"+server, func(t *testing.T) {
				t.Parallel()
				c := start(t, options{binary: lab.Binary(t, server), flags: shortLog, password: true})
				bad := c.follower()
				good := c.others(bad)[0]
				c.restartSlowly(bad, tc.delay)
				if server == "quoin" {
					awaitClientPort(t, bad)
				}
				// A new client's first calls may precede its connection to the bad member.
				cl := connect(t, good, bad)
				for i := range 5 {
					must(t, useStreams(within(t, 10*time.Second), cl, fmt.Sprint("watched", i)))
				}
				if server == "quoin" && ready(bad) {
					t.Error("the start has ended too early")
				}
			})
		}
	}
}

// TestTwoEndpointsAndAConditionAtRunTime is the same for a member that the client already uses when it stops accepting clients.
func TestTwoEndpointsAndAConditionAtRunTime(t *testing.T) {
	t.Parallel()
	for condition, cause := range map[string]func(*cluster, *lab.Member){
		"repairing": (*cluster).loseDatabase, "diverged": (*cluster).rollBackOthers,
	} {
		t.Run(condition, func(t *testing.T) {
			t.Parallel()
			c := start(t, options{password: true})
			bad := c.follower()
			good := c.others(bad)[0]
			before := connect(t, good, bad)
			must(t, useStreams(within(t, 10*time.Second), before, "healthy"))
			cause(c, bad)
			testkit.WaitFor(t, "the member has noticed", func() bool {
				_, metrics := fetch(bad, "/metrics")
				_, checks := fetch(bad, "/readyz?verbose")
				return strings.Contains(checks, "repair") || strings.Contains(metrics, `quoin_unready{reason="diverged"} 1`)
			})
			for i, cl := range []*countingClient{before, connect(t, good, bad)} {
				for j := range 5 {
					if err := useStreams(within(t, 10*time.Second), cl, fmt.Sprint("watched", j)); err != nil {
						t.Errorf("client %d, round %d: %v", i, j, err)
					}
				}
			}
			if ready(bad) {
				t.Error("the condition has ended too early")
			}
		})
	}
}

// loseDatabase also isolates m, so that no repair succeeds.
func (c *cluster) loseDatabase(m *lab.Member) {
	c.isolate(m)
	must(c.t, os.Remove(filepath.Join(m.Dir, "member", "snap", "db")))
}

// rollBackOthers gives the other members another history, while m keeps running.
func (c *cluster) rollBackOthers(m *lab.Member) {
	t, others := c.t, c.others(m)
	restart := func(change func(dir string) error) {
		for _, o := range others {
			o.Stop(t)
		}
		for _, o := range others {
			must(t, change(o.Dir))
			must(t, o.Launch(t.Context()))
		}
		testkit.WaitFor(t, "the others are ready", func() bool { return ready(others[0]) && ready(others[1]) })
	}
	write := func(via *lab.Member, count int) {
		cl := connect(t, via)
		for range count {
			must(t, errOf(cl.Put(within(t, 30*time.Second), "history", rand.Text())))
		}
	}
	restart(func(dir string) error { return os.CopyFS(dir+".old", os.DirFS(dir)) })
	write(m, 10)
	c.isolate(m)
	restart(func(dir string) error { return errors.Join(os.RemoveAll(dir), os.Rename(dir+".old", dir)) })
	write(others[0], 30)
	c.block(func(_, _ *lab.Member) bool { return false })
}

// A client with nowhere else to go must not spend its attempts on a member that starts.
func TestOneEndpointAndAFixedToken(t *testing.T) {
	t.Parallel()
	if !all {
		t.Skip("slow; set INTEROP_REDIRECT=all")
	}
	c := start(t, options{password: true})
	bad := c.follower()
	c.restartSlowly(bad, (*cluster).isolate)
	awaitClientPort(t, bad)
	cl, err := clientv3.New(clientv3.Config{Endpoints: []string{bad.ClientURL}, Token: "fixed", MaxUnaryRetries: 25, Logger: zap.NewNop()})
	must(t, err)
	defer cl.Close()
	ctx := within(t, 35*time.Second)
	go cl.Watch(ctx, "k")
	if _, err := cl.Put(ctx, "k", "v"); !errors.Is(err, context.DeadlineExceeded) || ctx.Err() == nil {
		t.Errorf("the put has ended before its deadline: %v", err)
	}
}

// TestCatchingUpMemberServesOnlyOperators checks that etcd's client gets no connection before the member has joined, and quoinctl does.
func TestCatchingUpMemberServesOnlyOperators(t *testing.T) {
	t.Parallel()
	c := start(t, options{flags: shortLog})
	bad := c.follower()
	c.restartSlowly(bad, (*cluster).delaySnapshot)
	awaitClientPort(t, bad)

	alone, waited := connect(t, bad), make(chan error, 1)
	go func() {
		list, err := alone.GetStream(t.Context(), "k")
		if err == nil {
			_, err = clientv3.GetStreamToGetResponse(list)
		}
		waited <- err
	}()
	// A member cannot tell identical calls without a deadline from retries.
	both := connect(t, c.others(bad)[0], bad)
	ctx, cancel := context.WithCancel(t.Context())
	defer time.AfterFunc(30*time.Second, cancel).Stop()
	const gets = 50
	for range gets {
		must(t, errOf(both.Get(ctx, "k")))
		time.Sleep(50 * time.Millisecond)
	}
	if n := both.attempts.Load(); n != gets {
		t.Errorf("%d gets took %d attempts", gets, n)
	}
	if out := lab.Run(t, "quoinctl", "", "endpoint", "status", "--endpoints="+bad.ClientURL); out.Exit != 0 {
		t.Errorf("quoinctl endpoint status: %+v", out)
	}
	if len(waited) > 0 {
		t.Fatalf("a list has returned before the snapshot arrived: %v", <-waited)
	}

	c.isolate(bad)
	if r, err := alone.Get(within(t, 8*time.Second), "k", clientv3.WithSerializable()); err == nil {
		t.Errorf("etcd's client has reached a member that has not joined: %v", r)
	}
	if out := lab.Run(t, "quoinctl", "", "get", "k", "--consistency=s", "--endpoints="+bad.ClientURL); out.Exit != 0 {
		t.Errorf("quoinctl get: %+v", out)
	}
}

var shortLog = []string{"--snapshot-count=50", "--snapshot-catchup-entries=10"}

// restartSlowly stops a member, and launches it after delay has prepared what keeps it from starting.
func (c *cluster) restartSlowly(m *lab.Member, delay func(*cluster, *lab.Member)) {
	must(c.t, errOf(connect(c.t, m).Put(lab.Context(c.t), "k", strings.Repeat("v", 10_000))))
	m.Stop(c.t)
	delay(c, m)
	must(c.t, m.Launch(c.t.Context()))
}

// delaySnapshot needs shortLog. The transfer takes minutes, while heartbeats pass on their own connection.
func (c *cluster) delaySnapshot(m *lab.Member) {
	cl, value := connect(c.t, c.others(m)...), make([]byte, 1<<20)
	rand.Read(value)
	must(c.t, errOf(cl.Put(lab.Context(c.t), "large", string(value))))
	for range 130 { // etcd shortens the raft log in its memory after 100
		must(c.t, errOf(cl.Put(lab.Context(c.t), "missed", "")))
	}
	c.network.Throttle(m, 10_000)
}

func awaitClientPort(t *testing.T, m *lab.Member) {
	t.Helper()
	testkit.WaitFor(t, m.Name+" serves probes", func() bool {
		status, _ := fetch(m, "/livez")
		return status == http.StatusOK
	})
}

// useStreams opens each kind of stream, and waits for a response on it.
func useStreams(ctx context.Context, cl *countingClient, key string) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	lease, err := cl.Grant(ctx, 60)
	if err != nil {
		return fmt.Errorf("grant: %w", err)
	}
	if _, err := cl.KeepAliveOnce(ctx, lease.ID); err != nil {
		return fmt.Errorf("renew once: %w", err)
	}
	leases := clientv3.NewLease(cl.Client) // with a keepalive stream of its own
	defer leases.Close()
	renewals, err := leases.KeepAlive(ctx, lease.ID)
	if err != nil || <-renewals == nil {
		return fmt.Errorf("the lease was lost: %v", err)
	}
	watcher := clientv3.NewWatcher(cl.Client)
	defer watcher.Close()
	events := watcher.Watch(ctx, key)
	if _, err := cl.Put(ctx, key, "v"); err != nil {
		return fmt.Errorf("put: %w", err)
	}
	return nextEvent(events, "v")
}
