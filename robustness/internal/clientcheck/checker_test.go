package clientcheck

import (
	"fmt"
	"testing"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/mvccpb"

	"quoin.dev/quoin/robustness/internal/relay"
)

type stories map[string]struct {
	want string
	play func(w *world)
}

func (all stories) run(t *testing.T) {
	for name, s := range all {
		t.Run(name, func(t *testing.T) {
			w := newWorld()
			s.play(w)
			w.repeat(15, w.continued...)
			if got := w.verdict(); got != s.want {
				t.Errorf("got %q, want %q: %+v", got, s.want, w.Findings(0))
			}
		})
	}
}

func TestWatches(t *testing.T) {
	lose := func(w *world) { w.fault(w.watch("a/", 0).reset) }
	stories{
		"reset":                   {"dead-watch", lose},
		"compacted":               {"dead-watch", func(w *world) { w.fault(w.watch("a/", 0).compact) }},
		"listed but not watched":  {"dead-watch", func(w *world) { lose(w); w.get("a/") }},
		"resumed":                 {"", func(w *world) { lose(w); w.watch("a/", 2) }},
		"resumed late":            {"slow-recovery?", func(w *world) { lose(w); w.wait(11); w.watch("a/", 2) }},
		"resumed after an outage": {"", func(w *world) { lose(w); w.fault(func() { w.wait(60) }); w.watch("a/", 2) }},
		"closed by the client":    {"", func(w *world) { w.fault(w.watch("a/", 0).close) }},
		"ended without a fault":   {"dead-watch?", func(w *world) { w.watch("a/", 0).compact() }},
		"replaced by polling":     {"dead-watch?", func(w *world) { w.learn(); lose(w); w.wait(30); w.get("a/") }},
		"waited for one change":   {"dead-watch?", func(w *world) { w.learn(); lose(w); w.put("a/1", 0); w.get("a/") }},
		"narrowed":                {"", func(w *world) { lose(w); w.watch("a/b/c", 0) }},
		"one of two":              {"dead-watch?", func(w *world) { w.watch("a/", 0); lose(w) }},
		"next job":                {"", func(w *world) { w.fault(w.watch("job/1", 0).reset); w.watch("job/2", 0) }},
		"only for the leader":     {"dead-watch?", func(w *world) { lose(w); w.lose(w.acquire, "lock/1") }},
		"waiting for a lock":      {"", func(w *world) { w.acquire("lock/1", 1); w.fault(w.watch("lock/1", 0).compact) }},
		"undecodable traffic":     {"dead-watch?", func(w *world) { lose(w); w.Observe(relay.Event{Kind: relay.Opaque}) }},
		"left to a supervisor":    {"restarted?", func(w *world) { lose(w); w.Exited(0, "exited"); w.watch("a/", 0) }},
		"an unrelated new one":    {"dead-watch", func(w *world) { lose(w); w.watch("b/", 0) }},
		"last job":                {"dead-watch?", func(w *world) { w.learn(); w.fault(w.watch("job/2", 0).reset) }},
		"lost in a restart":       {"dead-watch", func(w *world) { lose(w); w.Restarted() }},
		"another one is resumed": {"dead-watch", func(w *world) {
			w.fault(w.watch("a/", 0).reset, w.watch("b/", 0).reset)
			w.watch("b/", 2)
		}},
		"always at the compacted revision": {"dead-watch", func(w *world) {
			lose(w)
			for range 30 {
				w.wait(1)
				w.watch("a/", 2).compact()
			}
		}},
		"token rejected long after the fault": {"dead-watch", func(w *world) {
			w.fault()
			w.wait(30)
			w.watch("a/", 0).end(`{"error":{"message":"etcdserver: invalid auth token"}}`)
		}},
	}.run(t)
}

func TestGaps(t *testing.T) {
	miss := func(w *world, key string) {
		w.get("a/")
		c := w.watch("a/", 2)
		w.Inject(Fault{Name: "fault without a compaction"})
		c.reset()
		w.Heal()
		w.put(key, 0)
	}
	stories{
		"resumed from now":       {"missed-event", func(w *world) { miss(w, "a/1"); w.watch("a/", 0) }},
		"off by one":             {"missed-event", func(w *world) { miss(w, "a/1"); w.watch("a/", 3) }},
		"resumed exactly":        {"", func(w *world) { miss(w, "a/1"); w.watch("a/", 2) }},
		"listed before":          {"", func(w *world) { miss(w, "a/1"); w.get("a/"); w.watch("a/", 3) }},
		"listed after":           {"", func(w *world) { miss(w, "a/1"); w.watch("a/", 0); w.get("a/") }},
		"read another key":       {"missed-event", func(w *world) { miss(w, "a/1"); w.get("a/2"); w.watch("a/", 3) }},
		"nothing to miss":        {"watch-gap?", func(w *world) { miss(w, "b/1"); w.watch("a/", 0) }},
		"filtered":               {"", func(w *world) { miss(w, "a/1"); w.watch("a/", 3, pb.WatchCreateRequest_NOPUT) }},
		"a newcomer is first":    {"", func(w *world) { miss(w, "a/1"); w.watch("a/", 3); w.watch("a/", 2) }},
		"a new process":          {"", func(w *world) { miss(w, "a/1"); w.Restarted(); w.watch("a/", 3) }},
		"separate watches":       {"", func(w *world) { w.fault(w.watch("a/", 0).close); w.put("a/1", 0); w.watch("a/", 0) }},
		"list, then watch":       {"watch-gap?", func(w *world) { w.get("a/"); w.watch("a/", 0) }},
		"the lab's watch lags":   {"missed-event", func(w *world) { miss(w, "b/1"); w.watch("a/", 4); w.put("a/1", 0) }},
		"its own write":          {"", func(w *world) { w.fault(w.watch("k", 0).reset); w.put("k", 0); w.watch("k", 3) }},
		"another client's write": {"missed-event", func(w *world) { w.get("k"); w.fault(w.watch("k", 2).reset); w.put("k", 0); w.watch("k", 0) }},
		"an exit follows":        {"missed-event? restarted?", func(w *world) { miss(w, "a/1"); w.watch("a/", 3); w.Exited(0, "exited"); w.watch("a/", 3) }},
		"never read":             {"missed-event?", func(w *world) { w.fault(w.watch("a/", 0).reset); w.put("a/1", 0); w.watch("a/", 0) }},
		"a signal to reload": {"missed-event?", func(w *world) {
			w.get("k")
			w.fault(w.watch("k", 2).reset)
			w.commit(mvccpb.PUT, &mvccpb.KeyValue{Key: []byte("k")})
			w.get("rules/")
			w.watch("k", 3)
		}},
		"received": {"", func(w *world) {
			c := w.watch("a/", 0)
			w.put("a/1", 0)
			c.receive(&pb.WatchResponse{Events: []*mvccpb.Event{{Kv: &mvccpb.KeyValue{ModRevision: 2}}}})
			w.fault(c.reset)
			w.watch("a/", 3)
		}},
	}.run(t)
}

func TestRegistrations(t *testing.T) {
	stories{
		"expired":                        {"lost-registration", func(w *world) { w.lose(w.put, "s/1") }},
		"registered again":               {"", func(w *world) { w.lose(w.put, "s/1"); w.put("s/1", 2) }},
		"registered late":                {"slow-recovery?", func(w *world) { w.lose(w.put, "s/1"); w.wait(11); w.put("s/1", 2) }},
		"under another name":             {"", func(w *world) { w.lose(w.put, "s/1/url"); w.put("s/2/url", 2) }},
		"only a peer returns":            {"lost-registration", func(w *world) { w.put("s/2", 2); w.lose(w.put, "s/1"); w.put("s/2", 3) }},
		"again, but never renewed":       {"lost-registration?", func(w *world) { w.lose(w.put, "s/1"); w.put("s/1", 2); w.expire("s/1") }},
		"only a lock is new":             {"lost-registration", func(w *world) { w.lose(w.put, "s/1"); w.acquire("s/2", 2) }},
		"etcd's lock":                    {"", func(w *world) { w.lose(w.acquire, "lock/1") }},
		"another lock":                   {"lost-registration?", func(w *world) { w.lose(w.acquire, "leader") }},
		"deregistered":                   {"lost-registration?", func(w *world) { w.lose(w.put, "s/1"); w.begin("revoke", &pb.LeaseRevokeRequest{ID: 1}) }},
		"meant to expire":                {"", func(w *world) { w.put("s/1", 1); w.fault(func() { w.expire("s/1") }) }},
		"left to expire":                 {"lost-registration?", func(w *world) { w.put("s/1", 1); w.hold(1); w.fault(func() { w.expire("s/1") }) }},
		"renewals end with their stream": {"lost-registration?", func(w *world) { w.put("s/1", 1); w.fault(w.hold(1).reset); w.expire("s/1") }},
		"renewals had already ended": {"", func(w *world) {
			w.put("s/1", 1)
			c := w.hold(1)
			w.wait(7)
			w.fault(c.reset)
			w.expire("s/1")
		}},
		"renewals are refused": {"lost-registration?", func(w *world) {
			w.put("s/1", 1)
			w.hold(1).end("")
			w.Inject(Fault{Name: "outage"})
			w.Heal()
			w.expire("s/1")
		}},
		"replaced before the expiry": {"", func(w *world) { w.put("s/1", 1); w.fault(w.hold(1).reset); w.put("s/2", 2); w.expire("s/1") }},
	}.run(t)
}

func TestDeadConnections(t *testing.T) {
	timeouts := func(w *world) client {
		c := w.beginGet("a")
		w.fault(c.silence)
		for range minRepeats {
			c.event(relay.Event{Kind: relay.Began, Method: "range", HasDeadline: true})
			c.send(&pb.RangeRequest{Key: []byte("a")})
			w.wait(30)
			c.event(relay.Event{Kind: relay.Ended, ByClient: true})
		}
		return c
	}
	stories{
		"watch":               {"dead-connection", func(w *world) { w.fault(w.watch("a/", 0).silence) }},
		"watch moves":         {"", func(w *world) { w.fault(w.watch("a/", 0).silence); w.watch("a/", 2) }},
		"keepalive times out": {"dead-watch", func(w *world) { c := w.watch("a/", 0); w.fault(c.silence); w.wait(20); c.reset() }},
		"watch is closed":     {"dead-watch?", func(w *world) { c := w.watch("a/", 0); w.fault(c.silence, c.close) }},
		"request":             {"dead-connection", func(w *world) { w.fault(w.beginGet("a").silence) }},
		"request times out":   {"", func(w *world) { c := w.beginGet("a"); w.fault(c.silence, c.close) }},
		"request is hedged":   {"dead-connection?", func(w *world) { w.fault(w.beginGet("a").silence); w.get("a") }},
		"endless timeouts":    {"dead-connection", func(w *world) { timeouts(w) }},
		"one of a pool": {"dead-connection", func(w *world) {
			c := w.beginGet("a")
			w.fault(c.silence)
			w.repeat(minTimeouts, func() {
				c.event(relay.Event{Kind: relay.Began, Method: "range", HasDeadline: true})
				c.event(relay.Event{Kind: relay.Ended, ByClient: true})
			}, w.poll("a"))
		}},
		"closed after timeouts": {"", func(w *world) { timeouts(w).close(); w.get("a") }},
	}.run(t)
}

func TestStorms(t *testing.T) {
	// retry lets callers fail for 3 s, each with a pause between its attempts.
	retry := func(w *world, callers int, pause float64, reason string) {
		w.fault(func() {
			var calls []client
			for range callers {
				calls = append(calls, w.beginGet("a"))
			}
			for range int(3 / pause) {
				for _, c := range calls {
					c.end(reason)
				}
				w.wait(pause)
				for i := range calls {
					calls[i] = w.beginGet("a")
				}
			}
		})
	}
	stories{
		"no backoff":   {"retry-storm", func(w *world) { retry(w, 1, 0.001, "no leader") }},
		"backoff":      {"", func(w *world) { retry(w, 1, 0.012, "no leader") }},
		"many callers": {"", func(w *world) { retry(w, 200, 0.1, "no leader") }},
		"redirects":    {"", func(w *world) { retry(w, 1, 0.001, redirect) }},
		"overlapping callers": {"retry-storm?", func(w *world) {
			for range 30 {
				w.get("a")
			}
			retry(w, 2, 0.001, "no leader")
		}},
		"always busy": {"", func(w *world) {
			for range 500 {
				w.get("a")
			}
			retry(w, 1, 0.001, "no leader")
		}},
		"a watch without a leader": {"retry-storm?", func(w *world) {
			w.fault(func() {
				for range 2000 {
					w.wait(0.001)
					w.begin(relay.Watch, &pb.WatchRequest{}).end("etcdserver: no leader")
				}
			})
		}},
		"connections": {"retry-storm", func(w *world) {
			w.fault(func() {
				for range 2000 {
					w.wait(0.001)
					w.Observe(relay.Event{Kind: relay.Rejected, Member: "m0"})
				}
			})
		}},
	}.run(t)

	w := newWorld()
	w.get("a")
	w.fault()
	for range 5000 {
		w.wait(0.003)
		w.get("a")
	}
	if got := w.verdict(); got != "retry-storm?" {
		t.Errorf("a loop of successful requests: got %q", got)
	}
}

func TestDoubleWrites(t *testing.T) {
	request, success := swap(0, "counter", "done")
	lose := func(w *world) {
		w.fault(func() { w.begin("txn", request).event(relay.Event{Kind: relay.Dropped, Message: success}) })
	}
	commit := func(w *world) { w.begin("txn", request).respond(success) }
	conflict := func(w *world) { w.begin("txn", request).respond(new(pb.TxnResponse)) }
	stories{
		"committed again":      {"double-write?", func(w *world) { lose(w); commit(w) }},
		"heartbeat":            {"", func(w *world) { commit(w); lose(w); commit(w) }},
		"lost to itself":       {"double-write?", func(w *world) { lose(w); conflict(w); w.put("counter", 0) }},
		"finds its own record": {"", func(w *world) { lose(w); conflict(w); w.get("done"); w.put("counter", 0) }},
		"not retried":          {"", func(w *world) { lose(w); w.put("counter", 0) }},
	}.run(t)
}

func TestGrowth(t *testing.T) {
	grow := func(w *world, faults, each int) {
		for range faults {
			w.fault()
			for range each {
				w.watch("a/", 1)
			}
		}
	}
	stories{
		"with each fault": {"growth? growth?", func(w *world) { grow(w, minRises, 1) }},
		"once":            {"", func(w *world) { grow(w, 1, 20); grow(w, 5, 0) }},
	}.run(t)
}

func TestAFindingSurvivesManyShortLivedKeys(t *testing.T) {
	w := newWorld()
	w.fault(w.watch("services/", 0).compact)
	for i := range 3 * maxTracked {
		key := fmt.Sprint("jobs/a/", i)
		w.put(key, int64(i+1))
		w.watch(key, 0).close()
	}
	w.wait(15)
	c := w.instances[0]
	if n := max(len(c.watches), len(c.leases), len(c.registrations), len(c.attempts), len(c.written), len(c.lanes), len(c.routine.habits)); n > maxTracked+1 {
		t.Errorf("a table has %d entries", n)
	}
	f := w.Findings(0)[0]
	const want = `the watch on "services/" was canceled by a compaction at 1.0 s, and was never resumed.`
	if !f.Fails || f.Evidence != want || f.Fault != "fault at 1.0 s" {
		t.Errorf("got %+v", f)
	}
	if lanes := w.Lanes(); len(lanes) > 2*maxLanes || lanes[0].Spans[1].Detail != "was canceled by a compaction" {
		t.Errorf("%d lanes, starting with %+v", len(lanes), lanes[0])
	}
}
