package apptest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/pkg/sleep"
)

// habit is a part of a generated service. It recovers correctly, unless it has one of its mistakes.
type habit struct {
	name     string
	run      func(*task)
	mistakes []string
}

var habits = []habit{
	{"read", (*task).read, []string{"stops", "hangs later", "no timeout", "keeps a dead connection", "gives up at startup"}},
	{"write", (*task).write, []string{"stops", "hangs later", "no backoff"}},
	{"compare", (*task).compare, []string{"keeps its old revision"}},
	{"mirror", (*task).mirror, []string{"stops", "stops at a compaction", "resumes from now", "insists on its revision", "skips a compaction", "no keepalive"}},
	{"reload", (*task).reload, []string{"stops", "does not reload"}},
	{"invalidate", (*task).invalidate, []string{"stops"}},
	{"register", (*task).register, []string{"stops", "registers once", "renews only the first lease", "renews the lost lease", "omits the lease"}},
	{"announce", (*task).announce, []string{"stops", "expects its key"}},
	{"elect", (*task).elect, []string{"campaigns once", "standby ignores its lease"}},
}

// candidacies are the habits of a service that runs as several instances, one of which leads.
var candidacies = []habit{
	{"queue", (*task).queue, []string{"campaigns once", "standby ignores its lease", "keeps working", "never takes over"}},
	{"lock", (*task).lock, []string{"campaigns once", "keeps working", "never takes over"}},
}

// process is one start of a generated service.
type process struct {
	*model
	ctx      context.Context
	instance int
	// crash ends the process. exit, if set, does so at its first error.
	crash, exit func()
	// restarted means that it is not the first.
	restarted bool
	newName   func() string
	name      string
	// bitten is set once the mistake has made a difference.
	bitten *atomic.Bool
	tasks  sync.WaitGroup
}

// task is a habit in a process. Its first random choices are the same in each process.
type task struct {
	*process
	*modelClient
	random        *rand.Rand
	rejections    int
	habit, layout string
	mistake       string
	every, pause  time.Duration
}

func pick[T any](random *rand.Rand, choices ...T) T { return choices[random.IntN(len(choices))] }

func (p *process) start(habit, mistake string, seed uint64, run func(*task)) {
	r := rand.New(rand.NewPCG(seed, 1))
	t := &task{
		process: p, random: r, habit: habit, mistake: mistake,
		layout: pick(r, "app/HABIT", "app/HABIT/NAME", "NAME/HABIT", "/app/NAME/HABIT/NAME", "HABIT-NAME", "NAME.HABIT", "app/NAME:80/HABIT/state"),
		every:  pick(r, 300*time.Millisecond, time.Second, 3*time.Second, 6*time.Second), pause: pick(r, 50*time.Millisecond, time.Second, 4*time.Second),
		modelClient: &modelClient{
			model: p.model, ctx: p.ctx, instance: p.instance, perCall: r.IntN(2) == 0,
			timeout: pick(r, time.Second, 2*time.Second), keepalive: pick(r, 5*time.Second, 30*time.Second),
		},
	}
	p.tasks.Go(func() { run(t) })
}

// client returns another client with the same settings.
func (t *task) client() *modelClient {
	c := t.modelClient
	return &modelClient{model: c.model, ctx: c.ctx, instance: c.instance, timeout: c.timeout, keepalive: c.keepalive, perCall: c.perCall}
}

func (t *task) key(name string) string {
	return strings.NewReplacer("HABIT", t.habit, "NAME", name).Replace(t.layout)
}

// has reports whether the task has a mistake. Ask only where that makes a difference.
func (t *task) has(mistake string) bool {
	if t.mistake == mistake {
		t.bitten.Store(true)
	}
	return t.mistake == mistake
}

// sleep reports whether the process still runs after about d.
func (t *task) sleep(d time.Duration) bool {
	return sleep.For(t.process.ctx, d+time.Duration(t.random.Int64N(int64(d/4)))) == nil
}

// retries handles an error, and reports whether the task continues.
func (t *task) retries(err error) bool {
	switch {
	case t.process.ctx.Err() != nil:
		return false
	case t.exit != nil:
		t.exit()
		return false
	case errors.Is(err, errNoSpace) && t.mistake == "no backoff":
		t.rejections++
		t.bitten.CompareAndSwap(false, time.Duration(t.rejections)*modelLatency > time.Second) // a fault may end just after the first rejection
		return true
	}
	return !t.has("stops") && t.sleep(t.pause)
}

// repeat runs a request regularly.
func (t *task) repeat(request func() error) {
	for hangs := forever; sinceEpoch() < hangs; {
		err := request()
		if err == nil {
			t.rejections = 0
		}
		if err != nil && hangs == forever && t.has("hangs later") {
			hangs = sinceEpoch() + pick(t.random, 2*time.Second, 8*time.Second, 20*time.Second)
		}
		if err == nil && !t.sleep(t.every) || err != nil && !t.retries(err) {
			return
		}
	}
}

func (t *task) read() {
	if t.mistake == "no timeout" || t.mistake == "keeps a dead connection" {
		t.has(t.mistake)
		t.perCall, t.stubborn = false, true
		t.timeout = map[bool]time.Duration{true: forever, false: t.timeout}[t.mistake == "no timeout"]
	}
	if t.restarted && t.mistake == "gives up at startup" {
		if _, err := t.get("settings"); err != nil && t.has(t.mistake) {
			return
		}
	}
	keys := pick(t.random, 1, 1, 3, 50)
	t.repeat(func() error {
		_, err := t.get(t.key(t.name) + map[bool]string{true: fmt.Sprint("/", t.random.IntN(keys))}[keys > 1])
		return err
	})
}

func (t *task) write() {
	job, perJob := 0, pick(t.random, 0, 0, 1, 8) // 0: always the same key
	t.repeat(func() error {
		key := t.key(t.name)
		if perJob > 0 {
			key += fmt.Sprint("/job", job/perJob)
		}
		err := t.set(key, fmt.Sprint(job), 0)
		if err == nil {
			job++
		}
		return err
	})
}

// compare saves a key that it also watches, and relies on being its only writer.
func (t *task) compare() {
	key, revision, known := t.key(t.name), int64(0), !t.restarted
	t.every = pick(t.random, time.Second, 4*time.Second, 10*time.Second)
	t.process.start("follow", "", t.random.Uint64(), func(follower *task) { follower.follow(key, key, "relists") })
	for {
		var err error
		if !known && !t.has("keeps its old revision") {
			var list *pb.RangeResponse
			if list, err = t.get(key); len(list.GetKvs()) > 0 {
				revision = list.Kvs[0].ModRevision
			}
		}
		if err == nil {
			var saved *pb.TxnResponse
			saved, err = t.setIf(&pb.Compare{Key: []byte(key), Target: pb.Compare_MOD, TargetUnion: &pb.Compare_ModRevision{ModRevision: revision}}, 0)
			if err == nil && !saved.Succeeded && t.mistake == "" {
				return // another instance has taken over
			}
			if err == nil {
				t.bitten.Store(t.bitten.Load() && (t.mistake == "" || !saved.Succeeded)) // the old revision may still be right
			}
			if saved.GetSucceeded() {
				revision = saved.Header.Revision
			}
		}
		known = err == nil
		if known && !t.sleep(t.every) || !known && !t.retries(err) {
			return
		}
	}
}

func (t *task) mirror() {
	style := pick(t.random, "resumes", "relists", "lists afterwards", "polls with a watch")
	if t.mistake != "" {
		style = "resumes"
	}
	if t.has("no keepalive") {
		t.keepalive = forever
	}
	prefix := pick(t.random, "routes/", t.key(t.name)+"/")
	t.process.locked(func() { _ = t.process.put(&pb.PutRequest{Key: []byte(prefix + "first")}) })
	if t.random.IntN(3) == 0 {
		t.process.start("job", "", t.random.Uint64(), func(submitter *task) { submitter.submit(prefix) })
	}
	t.follow(prefix, prefix, style)
}

// submit creates jobs below a prefix, and waits for each with a short watch.
func (t *task) submit(prefix string) {
	job, watcher := 0, t.client()
	t.repeat(func() error {
		job++
		key := fmt.Sprint(prefix, "jobs/", job)
		if err := t.set(key, "", 0); err != nil {
			return err
		}
		_, err := watcher.watch(key, new(int64(0)), time.Second/2, func() error { return nil })
		return err
	})
}

// reload takes one key as the signal to read others again.
func (t *task) reload() {
	if t.random.IntN(2) == 0 {
		_, _ = t.get("signal") // only to log it
	}
	t.follow("signal", "rules/", "reloads")
}

// invalidate reads nothing. It drops a cache of other data whenever it has an event or a new watch.
func (t *task) invalidate() {
	for {
		if _, err := t.watch("changed/", new(int64(0)), forever, func() error { return nil }); !t.retries(err) {
			return
		}
	}
}

// follow watches keys, and reads those that it depends on as often as its style requires.
func (t *task) follow(watched, needed, style string) {
	reader, limit := t.client(), map[bool]time.Duration{true: 5 * time.Second, false: forever}[style == "polls with a watch"]
	var next int64
	onChange := func() (err error) {
		if style == "reloads" && t.mistake == "" || style == "lists afterwards" {
			_, err = reader.get(needed)
		}
		return err
	}
	for stale := style != "lists afterwards"; ; {
		var oldest int64
		var err error
		if stale {
			var list *pb.RangeResponse
			list, err = reader.get(needed)
			next, stale = list.GetHeader().GetRevision()+1, err != nil
		}
		if err == nil {
			oldest, err = t.watch(watched, &next, limit, onChange)
		}
		switch compacted := errors.Is(err, errCompacted); {
		case err == nil:
			continue
		case stale:
		case style == "lists afterwards", t.has("resumes from now"), t.has("does not reload"):
			next = 0
		case compacted && t.has("stops at a compaction"):
			return
		case compacted && t.has("skips a compaction"):
			next = oldest
		case compacted && t.has("insists on its revision"):
		default:
			stale = compacted || style == "relists" || style == "reloads"
		}
		if !t.retries(err) {
			return
		}
	}
}

// hold renews a lease, and calls work in between. It returns when the lease may be lost, and false if the task must end.
func (t *task) hold(lease int64, ttl time.Duration, work func()) bool {
	for renewed := time.Now(); t.sleep(ttl / 4); work() {
		switch err := t.renew(lease); {
		case err == nil:
			renewed = time.Now()
		case t.exit != nil || t.mistake == "stops":
			return t.retries(err)
		case errors.Is(err, errNoLease) || time.Since(renewed) > ttl:
			if !t.has("renews the lost lease") {
				return true
			}
		}
	}
	return false
}

func (t *task) register() {
	ttl, renames, revokes := pick(t.random, 5*time.Second, 10*time.Second, 20*time.Second), t.random.IntN(2) == 0, t.random.IntN(2) == 0
	for name, again := t.name, false; ; {
		lease, err := t.grant(ttl)
		if err == nil && again && t.has("omits the lease") {
			err = t.set(t.key(name), name, 0)
		} else if err == nil {
			err = t.set(t.key(name), name, lease)
		}
		if err != nil {
			if !t.retries(err) {
				return
			}
			continue
		}
		if again && t.has("renews only the first lease") || !t.hold(lease, ttl, func() {}) || t.has("registers once") {
			return
		}
		if again = true; renames {
			name = t.newName()
		}
		if revokes {
			_, _ = t.do(&pb.LeaseRevokeRequest{ID: lease}) // it expires in any case
		}
	}
}

// announce keeps a key alive by putting it with a new lease each time.
func (t *task) announce() {
	key, ttl, announced := t.key(t.name), 4*max(t.every, time.Second), false
	for {
		list, err := t.get(key)
		if err == nil && announced && len(list.Kvs) == 0 && t.has("expects its key") {
			return
		}
		var lease int64
		if err == nil {
			lease, err = t.grant(ttl)
		}
		if err == nil {
			err = t.set(key, "", lease)
		}
		announced = announced || err == nil
		if err == nil && !t.sleep(t.every) || err != nil && !t.retries(err) {
			return
		}
	}
}

// elect runs candidates that queue as in etcd's elections. Only the first in the queue works.
func (t *task) elect() {
	ttl, layout := pick(t.random, 5*time.Second, 10*time.Second), t.layout
	for i := range pick(t.random, 2, 2, 3) {
		mistake := t.mistake
		if i == 0 && mistake != "campaigns once" {
			mistake = ""
		}
		name := t.newName()
		t.process.start("work", mistake, t.random.Uint64(), func(c *task) { c.layout = layout; c.campaign(name, ttl) })
		t.sleep(time.Second)
	}
}

func (t *task) campaign(name string, ttl time.Duration) {
	for {
		lease, err := t.grant(ttl)
		key, leads := fmt.Sprintf("election/%x", lease), false
		if err == nil {
			_, err = t.setIf(&pb.Compare{Key: []byte(key), Target: pb.Compare_CREATE, TargetUnion: new(pb.Compare_CreateRevision)}, lease)
		}
		if err != nil {
			if !t.retries(err) {
				return
			}
			continue
		}
		work := func() {
			if !leads {
				queue, _ := t.get("election/")
				leads = len(queue.GetKvs()) > 0 && string(queue.Kvs[0].Key) == key
			} else {
				_ = t.set(t.key(name), "", 0) // the next round tries again
			}
		}
		if !t.hold(lease, ttl, work) || t.has("campaigns once") || !leads && t.has("standby ignores its lease") {
			return
		}
	}
}
