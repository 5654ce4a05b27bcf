package keys

import (
	"context"
	"fmt"
	"strings"

	"quoin.dev/api/mvccpb"
	"quoin.dev/client"
)

const (
	// KubernetesPrefix is the API server's default --etcd-prefix.
	KubernetesPrefix = "/registry/"
	// KubernetesWarning belongs in the preview of a change to such keys.
	KubernetesWarning = "Keys below " + KubernetesPrefix + " belong to Kubernetes. A direct change bypasses the API server's validation, " +
		"admission and finalizers, and can break the Kubernetes cluster. Use kubectl if you can."

	// maxCachedLeases bounds what a plan remembers about leases.
	maxCachedLeases = 10_000
)

// BelongsToKubernetes reports whether a key is below KubernetesPrefix.
func BelongsToKubernetes(key string) bool { return strings.HasPrefix(key, KubernetesPrefix) }

// A Write puts or deletes a key, provided that its last change is the one that the user saw.
type Write struct {
	Key, Value string
	Delete     bool
	// Lease is attached by a put; 0 is none.
	Lease int64
	// Seen is the revision of the key's last change, or 0 if it did not exist.
	Seen int64
}

// Guard returns the condition under which the write may be applied.
func (w Write) Guard() client.Cmp { return client.Compare(client.ModRevision(w.Key), "=", w.Seen) }

// Op returns the request.
func (w Write) Op() client.Op {
	if w.Delete {
		return client.OpDelete(w.Key)
	}
	return client.OpPut(w.Key, w.Value, client.WithLease(client.LeaseID(w.Lease)))
}

func (w Write) creates() bool { return w.Seen == 0 && !w.Delete }

// isDone reports whether a key, or nil for none, is as the write would leave it.
func (w Write) isDone(kv *mvccpb.KeyValue) bool {
	if w.Delete || kv == nil {
		return w.Delete && kv == nil
	}
	return string(kv.Value) == w.Value && kv.Lease == w.Lease
}

// A Reason says why a key is skipped.
type Reason int

// The reasons.
const (
	WrittenSince Reason = iota + 1
	LeaseExpired
	Exists
	TooLarge
)

func (r Reason) String() string {
	return [...]string{
		WrittenSince: "written since",
		LeaseExpired: "its lease does not exist",
		Exists:       "exists with another value or lease",
		TooLarge:     "too large for a transaction",
	}[r]
}

// Counts are the keys of a plan, or of its result, by what happens to them.
type Counts struct {
	Created, Changed, Deleted int64
	// Unchanged keys are already as they should be, for example after an interrupted run.
	Unchanged int64
	Skipped   int64
}

// Writes returns the number of keys that are written.
func (c Counts) Writes() int64 { return c.Created + c.Changed + c.Deleted }

func (c *Counts) count(w Write) {
	switch {
	case w.Delete:
		c.Deleted++
	case w.creates():
		c.Created++
	default:
		c.Changed++
	}
}

// A Plan is a list of guarded writes, in key order. It holds their values, so a later compaction does not affect it, and Apply writes
// only what a preview has shown.
type Plan struct {
	Counts
	// Until is the revision after which a write makes the plan skip a key.
	Until int64
	// Unseen are compacted revisions after Until that no copy has either. A key that the plan creates may have been deleted in those.
	Unseen Revisions
	// Kubernetes is set if a write affects its keys.
	Kubernetes bool
	// Unleased is the number of keys that have a lease, and are written without one.
	Unleased int64

	scope     Range // the keys that were asked for
	keys      Range // a part of scope that has all keys of the plan
	options   Options
	writes    spool // ModRevision is Seen, and Version is 0 for a deletion
	skipped   spool // Version is the Reason
	largest   Write
	leases    map[int64]bool // whether each exists
	deletions *deletions     // nil until a key is to be created
	history   History        // nil if there is no copy
}

// Options apply to every kind of plan.
type Options struct {
	// Preview, if set, gets each write as it is planned, with the key that it replaces, or nil. A restart calls Reset first.
	Preview func(w Write, now *mvccpb.KeyValue)
	Reset   func()
	// InMemory uses no temporary file, for input that is known to be small.
	InMemory bool
	// StopAtConflict makes Apply fail with ErrConflict where a guard fails, instead of skipping that key.
	StopAtConflict bool
	// Recreate lets Apply create keys although revisions are Unseen.
	Recreate bool
}

// An UnseenError means that a key to create may have been deleted on purpose, in revisions that are compacted.
type UnseenError struct{ Revisions Revisions }

func (e *UnseenError) Error() string {
	return fmt.Sprintf("a key to create may have been deleted on purpose at a revision that is compacted (%s)", e.Revisions)
}

// CheckUnseen returns the *UnseenError with which Apply would stop.
func (p *Plan) CheckUnseen() error {
	if p.Created == 0 || p.options.Recreate {
		return nil
	}
	if p.deletions != nil {
		p.Unseen = p.deletions.compacted()
	}
	if len(p.Unseen) == 0 {
		return nil
	}
	return &UnseenError{p.Unseen}
}

func newPlan(r Range, until int64, o Options) *Plan {
	if o.Reset != nil {
		o.Reset()
	}
	return &Plan{
		Until: until, scope: r, keys: r, options: o, leases: map[int64]bool{},
		writes: spool{inMemory: o.InMemory}, skipped: spool{inMemory: o.InMemory},
	}
}

// Close releases the plan's files and its watch.
func (p *Plan) Close() {
	p.Suspend()
	p.writes.close()
	p.skipped.close()
}

// Suspend ends the watch that planning has started. Apply starts another.
func (p *Plan) Suspend() {
	if p.deletions != nil {
		p.deletions.stop()
		p.deletions = nil
	}
}

// follow makes sure that the deletions since Until are known, and stay so until Suspend.
func (p *Plan) follow(ctx context.Context, s *Store) (err error) {
	if p.deletions == nil {
		p.deletions = followDeletions(ctx, s, p.keys, p.Until)
	}
	p.Unseen, err = p.deletions.catchUp(ctx)
	return err
}

// followWithHistory is follow while the plan is made, when a copy can supply the compacted revisions.
func (p *Plan) followWithHistory(ctx context.Context, s *Store) error {
	if err := p.follow(ctx, s); err != nil || p.history == nil || len(p.Unseen) == 0 {
		return err
	}
	if err := p.deletions.recall(ctx, p.history); err != nil {
		return err
	}
	return p.follow(ctx, s)
}

// consider plans a write to a key whose present state is now, unless it is needless or must be skipped.
func (p *Plan) consider(ctx context.Context, s *Store, w Write, now *mvccpb.KeyValue) error {
	w.Seen = now.GetModRevision()
	switch {
	case w.isDone(now):
		p.Unchanged++
		return nil
	case w.Seen > p.Until:
		return p.skip(&p.Counts, w.Key, WrittenSince)
	case w.creates() && p.deletions == nil:
		if err := p.followWithHistory(ctx, s); err != nil {
			return err
		}
	}
	if reason, err := p.obstacle(ctx, s, w); err != nil {
		return err
	} else if reason != 0 {
		return p.skip(&p.Counts, w.Key, reason)
	}
	p.count(w)
	if !w.Delete && w.Lease == 0 && now.GetLease() != 0 {
		p.Unleased++
	}
	p.Kubernetes = p.Kubernetes || BelongsToKubernetes(w.Key)
	if w.sizeBytes() > p.largest.sizeBytes() {
		p.largest = w
	}
	if p.options.Preview != nil {
		p.options.Preview(w, now)
	}
	kv := &mvccpb.KeyValue{Key: []byte(w.Key), Value: []byte(w.Value), Lease: w.Lease, ModRevision: w.Seen, Version: 1}
	if w.Delete {
		kv.Version = 0
	}
	return p.writes.add(kv)
}

// obstacle returns a reason to skip a write that its guard cannot detect, or 0.
func (p *Plan) obstacle(ctx context.Context, s *Store, w Write) (Reason, error) {
	if w.creates() {
		if deleted, err := p.deletions.has([]byte(w.Key)); deleted || err != nil {
			return WrittenSince, err
		}
	}
	if w.Lease == 0 {
		return 0, nil
	}
	exists, known := p.leases[w.Lease]
	if !known {
		var err error
		if exists, err = s.LeaseExists(ctx, w.Lease); err != nil {
			return 0, err
		}
		if len(p.leases) == maxCachedLeases {
			clear(p.leases)
		}
		p.leases[w.Lease] = exists
	}
	if !exists {
		return LeaseExpired, nil
	}
	return 0, nil
}

// LeaseExists reports whether a key can be attached to a lease.
func (s *Store) LeaseExists(ctx context.Context, id int64) (exists bool, err error) {
	err = s.retry(ctx, func(ctx context.Context) error {
		resp, err := s.Client.TimeToLive(ctx, client.LeaseID(id))
		if err != nil {
			return fmt.Errorf("cannot look up lease %x: %w", id, err)
		}
		exists = resp.TTL >= 0
		return nil
	})
	return exists, err
}

func (p *Plan) skip(counts *Counts, key string, why Reason) error {
	counts.Skipped++
	return p.skipped.add(&mvccpb.KeyValue{Key: []byte(key), Version: int64(why)})
}

// EachWrite calls visit for the planned writes, and stops at the first error.
func (p *Plan) EachWrite(visit func(Write) error) error {
	return p.writes.each(func(kv *mvccpb.KeyValue) error {
		return visit(Write{Key: string(kv.Key), Value: string(kv.Value), Delete: kv.Version == 0, Lease: kv.Lease, Seen: kv.ModRevision})
	})
}

// EachSkipped calls visit for the keys that the plan has skipped, and then for those that Apply has.
func (p *Plan) EachSkipped(visit func(key string, why Reason) error) error {
	return p.skipped.each(func(kv *mvccpb.KeyValue) error { return visit(string(kv.Key), Reason(kv.Version)) })
}
