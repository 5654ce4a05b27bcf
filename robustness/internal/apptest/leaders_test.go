package apptest

import (
	"fmt"
	"sync/atomic"
	"time"

	pb "quoin.dev/api/etcdserverpb"
)

// This file has the generated habits of a service that runs as several instances.

// claim is the key with which an instance holds a lock.
type claim struct {
	key     string
	created int64
	// until is when its lease may expire.
	until time.Duration
}

// startWorker starts the leader's work. It goes on while the returned claim is valid, or is fenced by it, or with a mistake for ever.
func (t *task) startWorker() *atomic.Pointer[claim] {
	held := new(atomic.Pointer[claim])
	fenced := t.random.IntN(2) == 0 && t.mistake != "keeps working"
	t.process.start("work", "", t.random.Uint64(), func(w *task) {
		key, job := w.key(pick(w.random, "shared", t.name)), 0
		perJob := w.random.IntN(3) == 0
		for w.sleep(w.every) {
			c := held.Load()
			if c == nil || sinceEpoch() > c.until && !fenced && !t.has("keeps working") {
				continue
			}
			job++
			target := key + map[bool]string{true: fmt.Sprint("/job", job)}[perJob]
			if fenced { // The next round tries again.
				_, _ = w.setKeyIf(target, createdAt(c.key, c.created), 0)
			} else {
				_ = w.set(target, "", 0)
			}
		}
	})
	return held
}

func createdAt(key string, revision int64) *pb.Compare {
	return &pb.Compare{Key: []byte(key), Target: pb.Compare_CREATE, TargetUnion: &pb.Compare_CreateRevision{CreateRevision: revision}}
}

// lead renews the lease of a key, and lets the worker run while leads says so. It returns false if the task must end.
func (t *task) lead(held *atomic.Pointer[claim], c claim, lease int64, ttl time.Duration, leads func() bool) bool {
	leading := false
	for renewed := sinceEpoch(); sinceEpoch() < renewed+ttl; {
		sent := sinceEpoch()
		switch err := t.renew(lease); {
		case err == nil:
			renewed = sent
		case t.exit != nil:
			return t.retries(err)
		}
		if leading = leading || leads(); leading && (t.process.instance == 0 || !t.has("never takes over")) {
			held.Store(&claim{c.key, c.created, renewed + ttl})
		}
		if !t.sleep(ttl / 4) {
			return false
		}
	}
	if leading {
		return !t.has("campaigns once")
	}
	return !t.has("standby ignores its lease")
}

// queue campaigns as in etcd's elections.
func (t *task) queue() {
	ttl, held := pick(t.random, 5*time.Second, 10*time.Second), t.startWorker()
	for {
		var txn *pb.TxnResponse
		lease, err := t.grant(ttl)
		key := fmt.Sprintf("election/%x", lease)
		if err == nil {
			txn, err = t.setIf(createdAt(key, 0), lease)
		}
		isFirst := func() bool {
			queue, _ := t.get("election/")
			return len(queue.GetKvs()) > 0 && string(queue.Kvs[0].Key) == key
		}
		if err == nil && !t.lead(held, claim{key: key, created: txn.Header.Revision}, lease, ttl, isFirst) || err != nil && !t.retries(err) {
			return
		}
	}
}

// lock keeps trying to create one key.
func (t *task) lock() {
	ttl, held := pick(t.random, 5*time.Second, 10*time.Second), t.startWorker()
	key := pick(t.random, "leader", "app/leader", "locks/scheduler")
	for {
		var txn *pb.TxnResponse
		lease, err := t.grant(ttl)
		if err == nil {
			txn, err = t.setIf(createdAt(key, 0), lease)
		}
		switch {
		case err != nil && !t.retries(err):
			return
		case txn.GetSucceeded() && !t.lead(held, claim{key: key, created: txn.Header.Revision}, lease, ttl, func() bool { return true }):
			return
		case !t.sleep(t.every):
			return
		}
	}
}
