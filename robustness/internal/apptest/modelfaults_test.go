package apptest

import (
	"context"
	"slices"
	"time"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/pkg/sleep"
	"quoin.dev/quoin/internal/launch"
)

// kinds returns the default faults of a service, with their effects on the model in place of those on real members.
func (m *model) kinds() []Kind {
	kinds, _ := Select([]string{"default"}, Options{For: time.Minute})
	for i, k := range kinds {
		kinds[i].needsWrites, kinds[i].long = false, false // those ask the relays and the members
		kinds[i].inject = func(f *injection, ctx context.Context) error { return m.inject(ctx, f, k) }
	}
	return kinds
}

func (m *model) inject(ctx context.Context, f *injection, k Kind) error {
	all, watching := func(*modelConn) bool { return true }, func(n *modelConn) bool { return len(n.streams) > 0 }
	var target lease
	var precondition error
	m.locked(func() {
		m.hits = 0
		watched := false
		for n := range m.conns {
			watched = watched || watching(n)
		}
		if held := m.held(); k.Name == lostLease && len(held) > 0 {
			target = f.nextLease(held)
		} else if k.Name == lostLease || k.Name == compactedWatch && !watched {
			precondition = unmet("the service has none")
		}
	})
	if precondition != nil {
		return precondition
	}
	f.begin("in the model", func() (reach string) {
		m.locked(func() { reach = reached(count(m.hits, "call")) })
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
		set(modelFault{dropsResponse: true}, func() {})
	case "nospace":
		set(modelFault{noSpace: true}, func() {})
	case lostLease:
		set(modelFault{lease: target.ID}, func() {})
		_ = sleep.For(ctx, time.Duration(target.GrantedTTL+1)*time.Second)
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

// held is injection.heldLeases.
func (m *model) held() (leases []lease) {
	for _, kv := range m.list(&pb.RangeRequest{RangeEnd: []byte{0}}).Kvs {
		l := m.leases[kv.Lease]
		if l != nil && l.renewed && l.deadline-sinceEpoch() >= l.ttl/2 && !slices.ContainsFunc(leases, func(other lease) bool { return other.ID == kv.Lease }) {
			leases = append(leases, lease{&pb.LeaseTimeToLiveResponse{ID: kv.Lease, GrantedTTL: int64(l.ttl / time.Second)}, kv.Key, kv.CreateRevision})
		}
	}
	return leases
}
