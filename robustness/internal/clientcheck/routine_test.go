package clientcheck

import (
	"fmt"
	"strings"
	"testing"
	"time"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/mvccpb"

	"quoin.dev/quoin/robustness/internal/relay"
)

const badToken = "etcdserver: invalid auth token"

// repeat runs steps every second.
func (w *world) repeat(times int, steps ...func()) {
	for range times {
		for _, step := range steps {
			step()
		}
		w.wait(1)
	}
}

// learn runs steps every second for half a minute, and fixes the routine.
func (w *world) learn(steps ...func()) string {
	w.repeat(30, steps...)
	return w.Learn().Text
}

// keepUp runs steps every second from now on.
func (w *world) keepUp(steps ...func()) { w.continued = steps }

func (w *world) poll(key string) func() { return func() { w.get(key) } }

// series returns a step that uses a new key each time.
func (w *world) series(use func(key string), format string) func() {
	return func() { use(fmt.Sprintf(format, w.opened)) }
}

// renew returns a step that renews a lease.
func (w *world) renew(lease int64) func() { return func() { w.hold(lease).end("") } }

func (w *world) write(key string) { w.put(key, 0) }

func TestRegularRequests(t *testing.T) {
	reject := func(w *world) func() { return func() { w.beginGet("a").end(badToken) } }
	cas := func(w *world, succeeds bool) func() {
		return func() {
			request, response := swap(0, "a")
			response.Succeeded = succeeds
			w.begin("txn", request).respond(response)
		}
	}
	stories{
		"continues":               {"", func(w *world) { w.learn(w.poll("a")); w.fault(); w.keepUp(w.poll("a")) }},
		"resumes only briefly":    {"stopped-requests", func(w *world) { w.learn(w.poll("a")); w.fault(); w.repeat(10, w.poll("a")) }},
		"under another name":      {"", func(w *world) { w.learn(w.poll("abc/up")); w.fault(); w.keepUp(w.poll("xyz/up")) }},
		"its new name stops too":  {"stopped-requests", func(w *world) { w.learn(w.poll("abc/up")); w.fault(); w.repeat(10, w.poll("xyz/up")) }},
		"its whole key is a name": {"", func(w *world) { w.learn(w.poll("/abc/1")); w.fault(); w.keepUp(w.poll("/xyz/1")) }},
		"an unrelated key starts": {"stopped-requests", func(w *world) { w.learn(w.poll("sync/state")); w.fault(); w.keepUp(w.poll("alerts/down")) }},
		"only another is renamed": {"stopped-requests", func(w *world) {
			w.learn(w.poll("abc/up"), w.poll("app/config"))
			w.fault()
			w.keepUp(w.poll("xyz/up"))
		}},
		"resumes after many exits": {"restarted?", func(w *world) {
			w.learn(w.poll("a"))
			w.fault()
			w.repeat(15, func() { w.Exited(0, "exited") })
			w.keepUp(w.poll("a"))
		}},
		"dies":     {"stopped-requests", func(w *world) { w.learn(w.poll("a")); w.fault() }},
		"rejected": {"stopped-requests", func(w *world) { w.learn(w.poll("a")); w.fault(); w.repeat(20, reject(w)) }},
		"rejected after one success": {"stopped-requests", func(w *world) {
			w.learn(w.poll("a"))
			w.fault()
			w.get("a")
			w.repeat(20, reject(w))
		}},
		"one of two dies":      {"stopped-requests", func(w *world) { w.learn(w.poll("c/a"), w.poll("c/b")); w.fault(); w.keepUp(w.poll("c/b")) }},
		"survives only one":    {"stopped-requests", func(w *world) { w.learn(w.poll("a")); w.fault(); w.get("a"); w.fault() }},
		"dies with a restart":  {"stopped-requests restarted?", func(w *world) { w.learn(w.poll("a")); w.fault(); w.Exited(0, "exited") }},
		"slow":                 {"slow-recovery?", func(w *world) { w.learn(w.poll("a")); w.fault(reject(w)); w.wait(12); w.keepUp(w.poll("a")) }},
		"always loses its CAS": {"stopped-requests", func(w *world) { w.learn(cas(w, true)); w.fault(); w.repeat(20, cas(w, false)) }},
		"loses one CAS":        {"", func(w *world) { w.learn(cas(w, true)); w.fault(); w.keepUp(cas(w, true), cas(w, false)) }},
		"only at startup":      {"", func(w *world) { w.repeat(12, w.poll("a")); w.learn(); w.fault() }},
		"just before a fault":  {"", func(w *world) { w.get("b"); w.wait(30); w.repeat(4, w.poll("a")); w.Learn(); w.fault() }},
		"once a minute":        {"", func(w *world) { w.get("a"); w.learn(); w.fault(reject(w)) }},
		"only after faults":    {"", func(w *world) { w.learn(); w.fault(); w.repeat(20, w.poll("a")); w.fault() }},
		"rare, and rejected": {"stopped-requests", func(w *world) {
			w.get("a")
			w.learn()
			w.fault()
			w.repeat(minRepeats, reject(w), func() { w.wait(30) })
		}},
		"never permitted": {"", func(w *world) { w.learn(reject(w)); w.fault(); w.repeat(20, reject(w)) }},
		"not due yet": {"stopped-requests?", func(w *world) {
			w.repeat(3, w.poll("a"), func() { w.wait(9) })
			w.Learn()
			w.fault()
		}},
		"new keys": {"", func(w *world) {
			w.learn(w.series(w.write, "log/%d/x"))
			w.fault()
			w.keepUp(w.series(w.write, "log/%d/x"))
		}},
		"new keys stop":   {"stopped-requests", func(w *world) { w.learn(w.series(w.write, "log/%d/x")); w.fault(); w.write("other/1") }},
		"the next job":    {"", func(w *world) { w.learn(w.poll("job/1")); w.fault(); w.keepUp(w.series(w.get, "job/%d")) }},
		"the next worker": {"", func(w *world) { w.learn(w.poll("w/abc/up")); w.fault(); w.keepUp(w.poll("w/xyz/up")) }},
		"among many other keys": {"stopped-requests", func(w *world) {
			sessions := w.series(w.get, "app/session-%d")
			w.learn(w.poll("app/config"), sessions)
			w.fault()
			w.keepUp(sessions)
		}},
		"rare, and failing later": {"stopped-requests", func(w *world) {
			w.get("a")
			w.learn()
			w.fault()
			w.repeat(minRepeats, func() { w.wait(10); w.beginGet("a").end("too many requests") })
		}},
		"random keys": {"", func(w *world) {
			w.learn(func() { w.get(fmt.Sprint("k/", w.opened%(maxFamily+1))) })
			w.fault()
			w.keepUp(w.poll("k/0"))
		}},
		"a lease without keys": {"lost-registration", func(w *world) { w.learn(w.renew(1)); w.fault() }},
	}.run(t)
}

func TestRegularWatches(t *testing.T) {
	watch := func(w *world) client { c := w.watch("a/", 0); w.learn(); return c }
	event := func(c client) {
		c.write("a/1")
		c.receive(&pb.WatchResponse{Events: []*mvccpb.Event{{Kv: &mvccpb.KeyValue{ModRevision: c.revision}}}})
	}
	isolate := func(w *world, steps ...func()) {
		w.wait(1)
		w.Inject(Fault{Name: "fault", Isolated: "m0"})
		w.wait(10)
		w.repeat(1, steps...)
		w.Heal()
	}
	stories{
		"closed":              {"dead-watch", func(w *world) { w.fault(watch(w).close) }},
		"closed when silent":  {"dead-watch", func(w *world) { c := watch(w); w.fault(c.silence, c.close) }},
		"closed and reopened": {"", func(w *world) { w.fault(watch(w).close); w.watch("a/", 2) }},
		"replaced":            {"", func(w *world) { w.fault(watch(w).close); w.watch("a/b", 2) }},
		"short watches on its keys go on": {"dead-watch", func(w *world) {
			job := w.series(func(key string) { w.watch(key, 0).close() }, "a/%d")
			c := w.watch("a/", 0)
			w.learn(job)
			w.fault(c.compact)
			w.keepUp(job)
		}},
		"opened again beside the old one": {"leaked-watch growth?", func(w *world) { watch(w); w.fault(); w.watch("a/", 2) }},
		"the old one is closed later":     {"", func(w *world) { c := watch(w); w.fault(); w.watch("a/", 2); w.wait(5); c.close() }},
		"one of two on the same keys": {"dead-watch", func(w *world) {
			first, second := w.watch("a/", 0), watch(w)
			w.fault(first.reset, second.reset)
			w.watch("a/", 2)
		}},
		"waited for an event":          {"dead-watch?", func(w *world) { c := watch(w); w.fault(func() { event(c) }, c.close) }},
		"only polls":                   {"dead-watch", func(w *world) { w.fault(watch(w).reset); w.repeat(20, w.poll("a/")) }},
		"lists, and no more":           {"dead-watch", func(w *world) { w.fault(watch(w).compact); w.write("a/1"); w.get("a/") }},
		"only at startup":              {"", func(w *world) { w.watch("a/", 0).close(); w.learn(); w.fault() }},
		"not after a restart":          {"dead-watch restarted?", func(w *world) { w.fault(watch(w).close); w.Exited(0, "exited") }},
		"stays when cut off":           {"stale-watch?", func(w *world) { watch(w); isolate(w) }},
		"checks when cut off":          {"", func(w *world) { watch(w); isolate(w, w.poll("a/")) }},
		"leaves when cut off":          {"", func(w *world) { isolate(w, watch(w).close); w.watch("a/", 2) }},
		"closed on the healed cluster": {"dead-watch", func(w *world) { c := watch(w); w.fault(); w.wait(3); c.close() }},
		"busy, and closed":             {"dead-watch", func(w *world) { c := watch(w); event(c); w.wait(3); w.fault(func() { event(c) }, c.close) }},
		"only one of two after a restart": {"dead-watch restarted?", func(w *world) {
			w.watch("b/", 0)
			watch(w)
			w.fault(func() { w.Exited(0, "exited") })
			w.watch("a/", 0)
		}},
		"a loop ends": {"dead-watch", func(w *world) { w.watch("a/", 0).close(); c := watch(w); w.fault(func() { event(c) }, c.close) }},
		"no read after a compaction": {"missed-event", func(w *world) {
			w.get("a/")
			w.fault(w.watch("a/", 2).compact)
			w.write("b")
			w.watch("a/", 0)
		}},
		"a read after a compaction": {"", func(w *world) {
			w.get("a/")
			w.fault(w.watch("a/", 2).compact)
			w.write("b")
			w.watch("a/", 0)
			w.get("a/")
		}},
		"resumed after a progress notification": {"", func(w *world) {
			w.get("a/")
			c := w.watch("a/", 2)
			w.write("b")
			c.receive(&pb.WatchResponse{Header: w.header(), WatchId: -1})
			w.fault(c.reset)
			w.watch("a/", 3)
		}},
	}.run(t)
}

func TestRegularKeys(t *testing.T) {
	hold := func(w *world, create func(string, int64), key string, steps ...func()) {
		create(key, 1)
		w.learn(append(steps, w.renew(1))...)
	}
	lose := func(w *world, key string) { w.fault(func() { w.expire(key) }) }
	join := func(w *world) func(string, int64) {
		return func(key string, lease int64) {
			request, response := swap(lease, key)
			request.Compare[0].Key = []byte("group")
			w.begin("txn", request).respond(response)
			w.commit(mvccpb.PUT, &mvccpb.KeyValue{Key: []byte(key), Lease: lease})
		}
	}
	// contend gives a lock a holder with lease 1 and a waiter with lease 2.
	contend := func(w *world, steps ...func()) {
		w.acquire("lock/1", 1)
		w.acquire("lock/2", 2)
		w.learn(append(steps, w.renew(1), w.renew(2))...)
	}
	status := func(w *world) func() { return func() { w.write("status") } }
	stories{
		"renewals just stop":     {"lost-registration", func(w *world) { hold(w, w.put, "s/1"); lose(w, "s/1") }},
		"registered again":       {"", func(w *world) { hold(w, w.put, "s/1"); lose(w, "s/1"); w.put("s/2", 2) }},
		"back without its lease": {"lost-registration", func(w *world) { hold(w, w.put, "s/1"); lose(w, "s/1"); w.write("s/1") }},
		"overwritten without its lease": {"lost-registration", func(w *world) {
			hold(w, w.put, "s/1")
			w.fault(func() { w.write("s/1") })
			w.keepUp(w.renew(1))
		}},
		"leased after a placeholder": {"", func(w *world) { hold(w, w.put, "s/1"); lose(w, "s/1"); w.write("s/1"); w.put("s/1", 2) }},
		"writes without its lock": {"split-brain?", func(w *world) {
			hold(w, w.acquire, "lock", status(w))
			w.fault(func() { w.expire("lock"); w.repeat(4, status(w)) })
			w.acquire("lock", 2)
			w.keepUp(status(w), w.renew(2))
		}},
		"lost again under its new name": {"lost-registration", func(w *world) {
			hold(w, w.put, "s/1")
			lose(w, "s/1")
			w.put("s/2", 2)
			lose(w, "s/2")
		}},
		"revoked after an error": {"lost-registration", func(w *world) {
			hold(w, w.put, "s/1")
			w.fault(func() {
				w.begin("revoke", &pb.LeaseRevokeRequest{ID: 1})
				w.commit(mvccpb.DELETE, &mvccpb.KeyValue{Key: []byte("s/1")})
			})
		}},
		"released on the healed cluster": {"lost-registration?", func(w *world) {
			hold(w, w.put, "s/1")
			w.fault()
			w.repeat(5, w.renew(1))
			w.begin("deleterange", &pb.DeleteRangeRequest{Key: []byte("s/1")})
			w.commit(mvccpb.DELETE, &mvccpb.KeyValue{Key: []byte("s/1")})
		}},
		"a new process resumes the lease": {"restarted?", func(w *world) { hold(w, w.put, "s/1"); w.fault(func() { w.Exited(0, "exited") }); w.hold(1) }},
		"a new process does not": {"lost-registration restarted?", func(w *world) {
			hold(w, w.put, "s/1")
			w.fault(func() { w.Exited(0, "exited") })
			w.expire("s/1")
		}},
		"replaced early, and then lost": {"lost-registration", func(w *world) {
			hold(w, w.acquire, "lock/1")
			w.fault(func() { w.acquire("lock/2", 2); w.expire("lock/1") })
			lose(w, "lock/2")
		}},
		"a member of a group":   {"lost-registration", func(w *world) { join(w)("g/2", 2); hold(w, join(w), "g/1"); lose(w, "g/1") }},
		"nobody takes the lock": {"lost-registration", func(w *world) { hold(w, w.acquire, "lock/1"); lose(w, "lock/1") }},
		"the lock passes":       {"lost-registration?", func(w *world) { contend(w); lose(w, "lock/1") }},
		"the waiter drops out":  {"lost-registration", func(w *world) { contend(w); lose(w, "lock/2") }},
		"the waiter returns":    {"", func(w *world) { contend(w); lose(w, "lock/2"); w.acquire("lock/3", 3) }},
		"the work of the former holder": {"lost-registration?", func(w *world) {
			contend(w, status(w))
			w.fault(func() { w.begin("put", &pb.PutRequest{Key: []byte("status")}).end("no leader"); w.expire("lock/1") })
		}},
		"written only when it changes": {"stopped-requests?", func(w *world) {
			hold(w, w.put, "s/1", func() { w.put("s/1", 1) })
			w.fault()
			w.keepUp(w.renew(1))
		}},
		"only keys tell that a lease is lost": {"", func(w *world) {
			hold(w, w.put, "s/1")
			w.fault(w.renew(1))
			w.keepUp(func() {
				w.begin(relay.KeepAlive, &pb.LeaseKeepAliveRequest{ID: 2}).respond(&pb.LeaseKeepAliveResponse{ID: 2})
			})
		}},
		"the same holder stays idle": {"stopped-requests", func(w *world) {
			hold(w, w.acquire, "lock/1", status(w))
			w.fault(func() { w.acquire("lock/2", 2); w.expire("lock/1") })
		}},
	}.run(t)
}

func TestOneCauseIsOneFinding(t *testing.T) {
	w := newWorld()
	watches := []client{w.watch("a/", 0), w.watch("b/", 0)}
	if got, want := w.learn(w.poll("c")), `regularly reads "c"; watches "a/" and "b/"`; got != want {
		t.Errorf("learned %s, want %s", got, want)
	}
	w.fault(watches[0].silence, watches[1].silence)
	w.wait(15)
	for ignore, want := range map[string]string{
		"": `caused dead-connection "b/" and stopped-requests "c".`, "all:b": `caused stopped-requests "c".`, "dead-watch:b": `"b/" and stopped-requests "c".`,
	} {
		w.policy.Ignore, _ = Select(strings.Fields(ignore))
		if list := w.Findings(0); len(list) != 1 || list[0].Name != deadConnection.Name || !strings.HasSuffix(list[0].Evidence, want) {
			t.Errorf("ignoring %q: got %+v", ignore, list)
		}
	}
}

func TestTheLaterFaultIsBlamedForALease(t *testing.T) {
	w := newWorld()
	w.put("k", 1)
	c := w.hold(1)
	w.fault(func() {
		c.send(&pb.LeaseKeepAliveRequest{ID: 1})
		w.wait(3)
		c.receive(&pb.LeaseKeepAliveResponse{ID: 1, TTL: 10})
	})
	w.wait(3)
	w.fault(func() { c.send(&pb.LeaseKeepAliveRequest{ID: 1}); w.expire("k") })
	if list := w.Findings(0); len(list) != 1 || list[0].Fault != "fault at 8.0 s" {
		t.Errorf("got %+v", list)
	}
}

func TestAFailureIsCertainOnlyAfterTheRecovery(t *testing.T) {
	const recovery = 20 * time.Second
	w := newWorld()
	w.fault(w.watch("a/", 0).reset)
	w.wait(15)
	early := w.Overdue(recovery)
	w.fault(func() { w.wait(60) })
	w.wait(15)
	afterOutage := w.Overdue(recovery)
	w.wait(6)
	if early || afterOutage || !w.Overdue(recovery) {
		t.Errorf("certain after 15 s: %t, 15 s after another fault: %t, after 21 s: %t", early, afterOutage, w.Overdue(recovery))
	}
	w.watch("a/", 2)
	if w.wait(3); w.Overdue(recovery) {
		t.Error("it is still overdue after a late recovery")
	}
}

func TestPutsOfACommandLineToolProveNothing(t *testing.T) {
	w := newWorld()
	w.fault()
	c := w.open()
	c.event(relay.Event{Kind: relay.Began, Method: "put"})
	c.send(&pb.PutRequest{Key: []byte("a")})
	c.receive(&pb.PutResponse{Header: w.header()})
	if !w.Idle() || w.Started(0) {
		t.Error("the put counts at once")
	}
	if w.wait(2); w.Idle() || !w.Started(0) {
		t.Error("the put does not count, although its connection stays open")
	}
	if c.close(); !w.Idle() {
		t.Error("the put counts, although its connection is closed")
	}
}

func TestTheVerdictWaitsForWhatIsNotYetDue(t *testing.T) {
	for name, resume := range map[string]func(*world){
		"poll":  func(w *world) { w.get("a") },
		"lease": func(w *world) { w.hold(1) },
	} {
		w := newWorld()
		w.acquire("lock", 1)
		w.repeat(4, w.poll("a"), w.renew(1), func() { w.wait(6) })
		w.Learn()
		w.fault()
		resume(w)
		if w.wait(1); w.Undecided() == "" {
			t.Errorf("decided after only the %s", name)
		}
		w.repeat(1, w.poll("a"), w.renew(1))
		if w.Undecided() != "" {
			t.Error("undecided after both")
		}
	}
}

func TestTheFaultAtTheNextPollIsBlamed(t *testing.T) {
	w := newWorld()
	w.repeat(4, w.poll("a"), func() { w.wait(9) })
	w.Learn()
	w.get("a")
	w.fault(func() { w.wait(2) })
	w.wait(3)
	w.fault(func() { w.wait(30) })
	if list := w.Findings(0); len(list) != 1 || list[0].Fault != "fault at 47.0 s" {
		t.Errorf("got %+v", list)
	}
}

func TestOnlyKeysThatMatterAreRewritten(t *testing.T) {
	w := newWorld()
	w.watch("app/", 0)
	for _, want := range []string{"app/", "app/db"} {
		if got := w.Watched(); len(got) != 1 || string(got[0].Key) != want {
			t.Errorf("got %v, want %s", got, want)
		}
		w.get("app/db")
	}
}

func TestLocksAndComparedKeysAreNotRewritten(t *testing.T) {
	w := newWorld()
	w.acquire("lock", 1)
	w.put("service", 2)
	w.begin("txn", &pb.TxnRequest{Compare: []*pb.Compare{{Key: []byte("group"), TargetUnion: &pb.Compare_Version{Version: 1}}}})
	w.begin("txn", &pb.TxnRequest{Compare: []*pb.Compare{{Key: []byte("new/"), RangeEnd: end("new/"), Target: pb.Compare_MOD}}})
	for key, want := range map[string]bool{"new/a": false, "lock": false, "group": false, "service": true, "other": true} {
		if w.MayRewrite(key) != want {
			t.Errorf("%s may be rewritten: %t", key, !want)
		}
	}
}

func TestTheLabNoticesThatItsWriteHasSpoiledAComparison(t *testing.T) {
	w := newWorld()
	save := func(succeeds bool) {
		request, response := swap(0, "state")
		response.Succeeded = succeeds
		w.begin("txn", request).respond(response)
	}
	w.fault(func() { w.Rewrote("state") })
	before := w.Spoiled()
	save(false)
	after := w.Spoiled()
	if save(true); before != "" || after != "state" || w.Spoiled() != "" {
		t.Errorf("spoiled before the conflict: %q, after it: %q, after a later write: %q", before, after, w.Spoiled())
	}
}

func TestAFailureNamesWhatSilencesIt(t *testing.T) {
	for key, want := range map[string]string{
		"routes/": "dead-watch:routes/", "config": "dead-watch:config", "/nodes/ab12/jobs/": "dead-watch:/nodes/", "ab12": "dead-watch", "a, b": "dead-watch",
	} {
		w := newWorld()
		w.fault(w.watch(key, 0).reset)
		if list := w.Findings(0); len(list) != 1 || !strings.HasSuffix(list[0].Remedy, "--ignore "+want+".") {
			t.Errorf("%s: got %+v", key, list)
		}
	}
}

func TestNoWritesIsAdvisedOnlyIfTheLabsWriteCouldBeTheCause(t *testing.T) {
	for name, test := range map[string]struct {
		stop    func(client)
		advised bool
	}{
		"it closes its watch at the event": {client.close, true},
		"a compaction ends its watch":      {client.compact, false},
		"it closes its watch much later":   {func(c client) { c.wait(20); c.close() }, false},
	} {
		w := newWorld()
		w.write("a/own")
		w.watch("a/", 0).close()
		c := w.watch("a/", 0)
		w.learn()
		w.fault(func() {
			w.commit(mvccpb.PUT, &mvccpb.KeyValue{Key: []byte("a/own")})
			w.Rewrote("a/own")
			c.receive(&pb.WatchResponse{Events: []*mvccpb.Event{{Kv: &mvccpb.KeyValue{Key: []byte("a/own"), ModRevision: w.revision}}}})
			test.stop(c)
		})
		w.wait(30)
		if list := w.Findings(0); len(list) != 1 || strings.Contains(list[0].Remedy, "--no-writes") != test.advised {
			t.Errorf("%s: got %+v", name, list)
		}
	}
}

func TestReadsAndWritesHaveLanes(t *testing.T) {
	w := newWorld()
	w.learn(w.poll("config"), func() { w.write("status") })
	w.fault(func() { w.beginGet("config").end("no leader"); w.wait(5) })
	w.repeat(10, w.poll("config"))
	var got []string
	for _, l := range w.Lanes() {
		got = append(got, fmt.Sprint(l.Name, " ends ", l.Spans[len(l.Spans)-1].State))
	}
	if want := `reads "config" ends active, writes "status" ends lost`; strings.Join(got, ", ") != want {
		t.Errorf("got %q, want %s", got, want)
	}
}
