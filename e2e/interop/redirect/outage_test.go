package redirect

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"quoin.dev/pkg/testkit"
	"quoin.dev/quoin/e2e/interop/lab"
)

const (
	noLeader = "etcdserver: no leader"
	timedOut = "etcdserver: request timed out"
	tenPuts  = "ten puts"
)

// outage is a partition that leaves clients no member that can serve them.
type outage struct {
	length    time.Duration
	endpoints int // with 1, that member is isolated; with 3, all are
	options
}

// TestNowhereElseToGo holds quoin and a server without redirects to the same outcomes.
func TestNowhereElseToGo(t *testing.T) {
	t.Parallel()
	servers := map[string]options{"quoin": {}}
	if binary := os.Getenv("INTEROP_REDIRECT_BASE"); binary != "" {
		servers["base"] = options{binary: binary}
	} else if all {
		servers["base"] = options{flags: []string{gateOff}}
	}
	for name, server := range servers {
		for _, length := range []time.Duration{2 * time.Second, 5 * time.Second, 20 * time.Second} {
			for _, endpoints := range []int{1, 3} {
				for _, server.password = range []bool{false, true} {
					if all || (length == 5*time.Second && server.password == (endpoints == 3)) {
						t.Run(fmt.Sprintf("%s/%v/endpoints=%d,password=%v", name, length, endpoints, server.password), outage{length, endpoints, server}.run)
					}
				}
			}
		}
	}
}

// request is what one client does. It opens its streams before the outage, and finish runs from 4 s into it, or from its end.
type request struct {
	name   string
	client *countingClient
	finish func() error
	want   []string // prefixes of the allowed outcomes; there are several where raft's random timeouts decide
}

func (o outage) run(t *testing.T) {
	t.Parallel()
	c := start(t, o.options)
	members, healed := c.Members, make(chan struct{})
	if o.endpoints == 1 {
		members = []*lab.Member{c.follower()}
	}
	admin := connect(t, members...)
	requests := slices.Concat(o.calls(t, members), o.streams(t, members, admin, healed))
	for _, r := range requests {
		r.client.attempts.Store(0)
	}

	c.block(func(from, to *lab.Member) bool { return slices.Contains(members, from) || slices.Contains(members, to) })
	time.AfterFunc(o.length, func() { c.network.Blocked.Store(nil); close(healed) })
	time.Sleep(min(4*time.Second, o.length-100*time.Millisecond))
	var wg sync.WaitGroup
	defer wg.Wait()
	for _, r := range requests {
		wg.Go(func() {
			began := time.Now()
			got := outcome(r.finish())
			attempts := r.client.attempts.Load()
			t.Logf("%s: %d attempts, %d log lines, %.1fs: %s", r.name, attempts, r.client.log.Len(), time.Since(began).Seconds(), got)
			if !slices.ContainsFunc(r.want, func(w string) bool { return strings.HasPrefix(got, w) }) {
				t.Errorf("%s ended with %q, want one of %q", r.name, got, r.want)
			}
			if attempts > o.maxAttempts(r) {
				t.Errorf("%s spins", r.name)
			}
		})
	}
	<-healed
	testkit.WaitFor(t, "a put succeeds", func() bool { return errOf(admin.Put(within(t, time.Second), "watched", "after")) == nil })
}

// maxAttempts returns the number of attempts above which a client spins.
func (o outage) maxAttempts(r request) int64 {
	const usual, requestTimeout = 500, 7 * time.Second
	if r.name != tenPuts {
		return usual
	}
	// Each member redirects a put nine times. Then one holds it for a request timeout, during which the others forget it.
	const puts, perMember = 10, 9 + 1
	return max(usual, puts*perMember*int64(o.endpoints)*int64(1+o.length/requestTimeout))
}

func (o outage) calls(t *testing.T, members []*lab.Member) (requests []request) {
	add := func(name string, want []string, call func(*countingClient) error) {
		cl := connect(t, members...)
		must(t, errOf(cl.Get(lab.Context(t), "k")))
		requests = append(requests, request{name, cl, func() error { return call(cl) }, want})
	}
	put, leaderPut, leaderGet := []string{succeeded}, []string{noLeader}, []string{succeeded, noLeader}
	switch o.length {
	case 2 * time.Second: // the put may be forwarded to the old leader
		put, leaderPut = []string{succeeded, timedOut}, []string{succeeded, timedOut, noLeader}
	case 5 * time.Second: // on a busy machine, its redirects may last until the end
		leaderPut = append(leaderPut, succeeded)
	case 20 * time.Second:
		leaderGet = []string{noLeader}
	}
	ctx := within(t, time.Minute)
	leader := clientv3.WithRequireLeader(ctx)
	add("put", put, func(cl *countingClient) error { return errOf(cl.Put(ctx, "k", "v")) })
	add("put without a deadline", put, func(cl *countingClient) error { return errOf(cl.Put(t.Context(), "k", "v")) })
	add("get", []string{succeeded}, func(cl *countingClient) error { return errOf(cl.Get(ctx, "k")) })
	add("require-leader put", leaderPut, func(cl *countingClient) error { return errOf(cl.Put(leader, "k", "v")) })
	add("require-leader get", leaderGet, func(cl *countingClient) error { return errOf(cl.Get(leader, "k")) })
	add(tenPuts, put, func(cl *countingClient) error {
		errs := make([]error, 10)
		var wg sync.WaitGroup
		for i := range errs {
			wg.Go(func() { errs[i] = errOf(cl.Put(ctx, fmt.Sprint("k", i%5), "v")) })
		}
		wg.Wait()
		return errors.Join(errs...)
	})
	return requests
}

func (o outage) streams(t *testing.T, members []*lab.Member, admin *countingClient, healed <-chan struct{}) (requests []request) {
	ctx := within(t, time.Minute)
	watch := func(ctx context.Context, name string, want ...string) {
		cl := connect(t, members...)
		for range 2 * len(members) { // whichever member gets the watch has applied the earlier writes
			must(t, errOf(cl.Get(ctx, "k")))
		}
		events := cl.Watch(ctx, "watched")
		requests = append(requests, request{name, cl, func() error { return nextEvent(events, "after") }, want})
	}
	must(t, errOf(admin.Put(ctx, "watched", "before")))
	watch(ctx, "watch across a compaction", succeeded)
	compact(t, admin)
	watch(ctx, "watch", succeeded)
	watch(clientv3.WithRequireLeader(ctx), "require-leader watch", map[time.Duration][]string{
		2 * time.Second: {succeeded}, 5 * time.Second: {succeeded, noLeader}, 20 * time.Second: {noLeader},
	}[o.length]...)

	cl := connect(t, members...)
	renewals := keepAlive(t, cl, int64(o.length.Seconds())+7)
	return append(requests, request{"keepalive", cl, func() error { <-healed; return nextRenewal(renewals) }, []string{succeeded}})
}

// compact makes every earlier revision unavailable.
func compact(t *testing.T, cl *countingClient) {
	t.Helper()
	ctx := lab.Context(t)
	must(t, errOf(cl.Put(ctx, "k", "v")))
	r, err := cl.Put(ctx, "k", "v")
	must(t, err)
	must(t, errOf(cl.Compact(ctx, r.Header.Revision)))
}

// The watch's only member learns of the compaction when it catches up.
func TestOthersCompactDuringAnOutage(t *testing.T) {
	t.Parallel()
	for _, password := range []bool{false, true} {
		if password && !all {
			continue
		}
		t.Run(fmt.Sprint("password=", password), func(t *testing.T) {
			t.Parallel()
			c := start(t, options{password: password})
			bad := c.follower()
			cl, admin := connect(t, bad), connect(t, c.others(bad)...)
			must(t, errOf(cl.Put(lab.Context(t), "watched", "before")))
			events := cl.Watch(within(t, time.Minute), "watched")
			c.inject((*cluster).isolate, bad)
			bad.AwaitLog(t, "asking clients to reconnect to other members")
			compact(t, admin)
			testkit.WaitFor(t, "the watch has stayed or returned", func() bool {
				moved := redirects(t, bad) > 0
				return moved != password && metric(t, "etcd_debugging_mvcc_watcher_total", bad) == 1
			})
			c.heal()
			must(t, errOf(admin.Put(lab.Context(t), "watched", "after")))
			must(t, nextEvent(events, "after"))
		})
	}
}
