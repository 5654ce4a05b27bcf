package apptest

import (
	"context"
	"maps"
	"slices"
	"time"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/quoin/internal/launch"
)

// modelKinds returns the default faults of a service, with their effects on the model of their stage in place of those on real members.
func modelKinds() []Kind {
	kinds, _ := Select([]string{"default"}, Options{For: time.Minute})
	for i, k := range kinds {
		kinds[i].long = false // that asks the members
		kinds[i].inject = func(f *injection, ctx context.Context) error { return ctx.Value(modelKey{}).(*model).inject(ctx, f, k) }
	}
	return kinds
}

// modelKey finds the model in the context of a stage.
type modelKey struct{}

func (m *model) inject(ctx context.Context, f *injection, k Kind) error {
	all, watching := func(*modelConn) bool { return true }, func(n *modelConn) bool { return len(n.streams) > 0 }
	holds := func(condition func() bool) func() bool {
		return func() (ok bool) {
			m.locked(func() { ok = condition() })
			return ok
		}
	}
	watched := holds(func() bool { return slices.ContainsFunc(slices.Collect(maps.Keys(m.conns)), watching) })
	if k.Name == compactedWatch && !await(ctx, f.timeout, watched) {
		return unmet("no client has a watch")
	}
	m.locked(func() { m.hits = 0 })
	f.begin("in the model", func() (reach string) {
		m.locked(func() {
			if len(m.fault.drops) == 0 {
				reach = reached(count(m.hits, "call"))
			}
		})
		return reach
	}, &member{Member: &launch.Member{Name: "m0"}})
	set := func(fault modelFault, effect func()) {
		m.locked(func() { m.fault = fault; effect(); m.announce() })
	}
	lab, lift := &member{KVClient: m}, func() { set(modelFault{}, func() {}) }
	f.undo = func(context.Context) error { lift(); return nil }
	switch k.Name {
	case "leader-change", "rolling-restart", isolatedMember, outage:
		set(modelFault{down: true}, func() { m.reset(all); m.hits++ })
		f.rewriteWatched(ctx, lab)
		if k.Name != outage { // the other members soon take over
			time.Sleep(time.Second)
			lift()
		}
	case "lost-quorum":
		set(modelFault{noQuorum: true}, func() { m.hits += len(m.conns) })
		time.Sleep(3 * time.Second)
	case silent:
		set(modelFault{silent: true}, func() {
			for n := range m.conns {
				m.silence(n)
			}
		})
		f.rewriteWatched(ctx, lab)
	case compactedWatch:
		set(modelFault{noWatches: true}, func() { m.reset(watching) })
		f.rewriteWatched(ctx, lab)
		f.undo = func(context.Context) error { set(modelFault{}, m.compact); return nil }
	case "lost-response":
		set(modelFault{drops: slices.Clone(f.aim.requests)}, func() {})
	case "nospace":
		set(modelFault{noSpace: true}, func() {})
	case lostLease:
		target := f.aim.lease
		if target.Rewritten {
			set(modelFault{key: target.Key}, func() {})
			await(ctx, f.timeout, holds(func() bool { return m.keys[target.Key] == nil }))
		} else {
			set(modelFault{lease: target.ID}, func() {})
			await(ctx, f.timeout, holds(func() bool { return m.leases[target.ID] == nil }))
		}
	}
	f.prove("it is active")
	return nil
}

func (m *model) compact() {
	for range 2 {
		_ = m.put(&pb.PutRequest{Key: []byte(labKey)}) // it has no lease
	}
	m.compacted = m.revision
}
