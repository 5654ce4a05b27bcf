package sim

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/pkg/rare"

	"quoin.dev/server/member"
	"quoin.dev/storage/mvcc"
	"quoin.dev/storage/state/apply"
	"quoin.dev/storage/state/lease"
)

// operatorAlarmID is the member ID in the alarms that the simulator raises. No member has it.
const operatorAlarmID = 1

// exitTime is more than a removed member needs to exit.
const exitTime = 2 * time.Second

var rareLastCrashed = rare.New("sim: the last member crashed when the removal of its peer was acknowledged")

// A change is a request whose effect must survive a crash right after its acknowledgement.
type change struct {
	name string
	send func(context.Context, *member.Member) error
	// visible reports whether a member has the effect.
	visible func(*member.Member) bool
	// joins is started after the crash, and leaves is not restarted. Both may be nil.
	joins, leaves *machine
}

// playCrashes makes a few changes, and often shrinks a small cluster to one member.
func (w *world) playCrashes() {
	release(w.members()...)
	w.awaitServing(w.members())
	kinds := []func(){
		w.crashAfterPut, w.crashAfterTxn, w.crashAfterLease, w.crashAfterCompaction, w.crashAfterAuth, w.crashAfterAlarm,
		w.crashAfterAddition, w.crashAfterAddition, w.crashAfterUpdate, w.crashAfterRemoval,
	}
	for _, i := range rand.Perm(len(kinds))[:2] {
		kinds[i]()
	}
	if len(w.members()) <= 3 && rand.IntN(3) > 0 {
		w.crashAfterRemoval()
		w.crashAfterRemoval()
	}
	writer := w.newKeyWriter()
	_ = writer.write(w.members()) && writer.expectServed(w.members())
}

// crashAfter sends a change through any member. At the instant of its acknowledgement, it crashes that member, the leader or all.
func (w *world) crashAfter(c change) {
	var through *machine
	if w.failed() || !w.retry(c.name, recoveryTimeout, func() error {
		through = anyOf(w.members()...)
		return through.attempt(c)
	}) {
		return
	}
	if c.leaves != nil {
		c.leaves.inCluster = false
		rareLastCrashed.ReachIf(len(w.members()) == 1)
	}
	victims, _ := w.choose(anyOf("leader", "all"), false)
	if through.inCluster && rand.IntN(2) == 0 {
		victims = []*machine{through}
	}
	fault := anyOf("kill", "power-cut")
	w.logAll("%s acknowledged %s; %s of %d members, including %s", through.name, c.name, fault, len(victims), victims[0].name)
	down := restartDelay
	if c.leaves != nil {
		down = around(w.setup.stretch(exitTime))
	}
	injectAll(fault, victims, injection{duration: down})
	if c.joins != nil {
		c.joins.inCluster = true
		c.joins.boot()
	}
	w.expectVisible(c)
}

// attempt sends a change, unless an earlier attempt has taken effect. Concurrent entries keep the disks busy, so that records queue.
func (m *machine) attempt(c change) error {
	const entries = 8
	for range entries {
		defer time.AfterFunc(rand.N(4*m.world.setup.commitTime()), func() { m.growLog(1) }).Stop()
	}
	return m.call(func(ctx context.Context, at *member.Member) error {
		if err := at.ReadIndex(ctx); err != nil || c.visible(at) {
			return err
		}
		return c.send(ctx, at)
	})
}

func (w *world) expectVisible(c change) {
	for _, m := range w.members() {
		w.retry(m.name+" to serve after "+c.name+" and a crash", recoveryTimeout, func() error {
			return m.call(func(ctx context.Context, running *member.Member) error {
				err := serves(ctx, running)
				if err == nil && !c.visible(running) {
					w.violation(checkDurable, "expected %s to survive a crash after its acknowledgement, found %s without it", c.name, m.name)
				}
				return err
			})
		})
	}
}

// crashAfterRequest is crashAfter for a normal entry.
func (w *world) crashAfterRequest(name string, request *pb.InternalRaftRequest, visible func(*member.Member) bool) {
	w.crashAfter(change{name: name, visible: visible, send: func(ctx context.Context, at *member.Member) error {
		return w.submit(ctx, at, proto.CloneOf(request))
	}})
}

func not(visible func(*member.Member) bool) func(*member.Member) bool {
	return func(at *member.Member) bool { return !visible(at) }
}

func hasKey(key []byte) func(*member.Member) bool {
	return func(at *member.Member) (found bool) {
		err := at.Store.View(func(s *apply.State) error {
			_, err := s.KV.Range(context.Background(), key, nil, mvcc.RangeOptions{}, func([]byte) error {
				found = true
				return nil
			})
			return err
		})
		return err == nil && found
	}
}

func (w *world) crashAfterPut() {
	key := []byte(keyPrefix + "put")
	w.crashAfterRequest("a put", &pb.InternalRaftRequest{Put: &pb.PutRequest{Key: key}}, hasKey(key))
}

func (w *world) crashAfterTxn() {
	key := []byte(keyPrefix + "txn")
	txn := &pb.TxnRequest{Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: key}}}}}
	w.crashAfterRequest("a transaction", &pb.InternalRaftRequest{Txn: txn}, hasKey(key))
}

func (w *world) crashAfterLease() {
	grant := longLease()
	granted := func(at *member.Member) bool {
		all, _, _ := at.Leases.List() // it fails only in a member that has stopped
		return slices.ContainsFunc(all, func(l lease.Lease) bool { return l.ID == lease.ID(grant.ID) })
	}
	w.crashAfterRequest("a lease grant", &pb.InternalRaftRequest{LeaseGrant: grant}, granted)
	w.crashAfterRequest("a lease revocation", &pb.InternalRaftRequest{LeaseRevoke: &pb.LeaseRevokeRequest{ID: grant.ID}}, not(granted))
}

func (w *world) crashAfterCompaction() {
	compaction := &pb.CompactionRequest{Revision: anyOf(w.members()...).status().Revision}
	w.crashAfterRequest("a compaction", &pb.InternalRaftRequest{Compaction: compaction}, func(at *member.Member) bool {
		h, err := at.Store.HashKV(0)
		return err == nil && h.CompactRevision >= compaction.Revision
	})
}

func (w *world) crashAfterAuth() {
	role := &pb.AuthRoleAddRequest{Name: "survivor"}
	added := func(at *member.Member) bool { return slices.Contains(at.Store.Auth.View().Roles(), role.Name) }
	w.crashAfterRequest("a new role", &pb.InternalRaftRequest{AuthRoleAdd: role}, added)
	w.crashAfterRequest("a role deletion", &pb.InternalRaftRequest{AuthRoleDelete: &pb.AuthRoleDeleteRequest{Role: role.Name}}, not(added))
}

// crashAfterAlarm uses CORRUPT, because the members would clear NOSPACE by themselves.
func (w *world) crashAfterAlarm() {
	request := func(action pb.AlarmRequest_AlarmAction) *pb.InternalRaftRequest {
		return &pb.InternalRaftRequest{Alarm: &pb.AlarmRequest{Action: action, MemberID: operatorAlarmID, Alarm: pb.AlarmType_CORRUPT}}
	}
	raised := func(at *member.Member) bool {
		return slices.ContainsFunc(at.Store.Alarms(pb.AlarmType_NONE), func(a *pb.AlarmMember) bool { return a.MemberID == operatorAlarmID })
	}
	w.crashAfterRequest("an alarm", request(pb.AlarmRequest_ACTIVATE), raised)
	w.crashAfterRequest("a disarm", request(pb.AlarmRequest_DEACTIVATE), not(raised))
}
