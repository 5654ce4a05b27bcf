package applier

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"

	. "github.com/onsi/gomega"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"quoin.dev/pkg/rare"

	"quoin.dev/server/internal/data/store"
	"quoin.dev/storage/state/apply"
	"quoin.dev/storage/state/membership"
)

// TestReplayRefusesWhatWasRefused makes up a history of membership changes, many of them senseless, and replays it from
// its beginning and from a snapshot in the middle, with a database that knows the end.
func TestReplayRefusesWhatWasRefused(t *testing.T) {
	for seed := range uint64(30) {
		w := NewWithT(t)
		r := rand.New(rand.NewPCG(seed, 3))
		final := membership.New(store.Discard{}, membership.Options{MaxLearners: 1, Version: "3.7.3"})
		var changes []*raftpb.ConfChange
		var refused []bool
		const length = 60
		middle := r.IntN(length)
		var snapshot *raftpb.Snapshot
		for i := range length {
			if i == middle {
				snapshot = snapshotOf(final)
			}
			change := anyChange(r, uint64(i+1), final)
			_, err := final.Apply(proto.CloneOf(change))
			changes, refused = append(changes, change), append(refused, err != nil)
		}
		state := &apply.State{Members: final}
		replay := func(from *raftpb.Snapshot, first int) {
			a := &Applier{state: state, history: store.MembersAt(from)}
			w.Expect(a.history).NotTo(BeNil())
			for i := first; i < length; i++ {
				w.Expect(a.wasRefused(proto.CloneOf(changes[i]))).To(Equal(refused[i]), "seed %d, from %d, change %d: %v", seed, first, i, changes[i])
			}
		}
		replay(nil, 0)
		replay(snapshot, middle)
	}
}

// snapshotOf is what a snapshot says about a cluster.
func snapshotOf(c *membership.Cluster) *raftpb.Snapshot {
	confState := new(raftpb.ConfState)
	for _, m := range c.Members() {
		if m.IsLearner {
			confState.Learners = append(confState.Learners, m.ID)
		} else {
			confState.Voters = append(confState.Voters, m.ID)
		}
	}
	return &raftpb.Snapshot{Data: c.EncodeV2Store(), Metadata: &raftpb.SnapshotMetadata{ConfState: confState}}
}

// anyChange is about a present or former member, or adds one with the id fresh: ids are made from URLs and the time, so that
// one which was refused does not come again.
func anyChange(r *rand.Rand, fresh uint64, c *membership.Cluster) *raftpb.ConfChange {
	ids := c.Removed()
	for _, m := range c.Members() {
		ids = append(ids, m.ID)
	}
	id := fresh
	if len(ids) > 0 && r.IntN(3) > 0 {
		id = ids[r.IntN(len(ids))]
	}
	urls := []string{fmt.Sprintf("http://127.0.0.1:%d", r.IntN(8)+1)}
	switch r.IntN(6) {
	case 0:
		return membership.RemoveChange(id)
	case 1:
		return membership.UpdateChange(id, urls)
	case 2:
		return membership.PromoteChange(id)
	case 3:
		return membership.AddChange(membership.Member{ID: id, PeerURLs: urls, IsLearner: true})
	}
	return membership.AddChange(membership.Member{ID: id, PeerURLs: urls})
}

// TestHistoryNeedsASnapshotThatKnowsTheMembers: without one, changes are made as the log has them.
func TestHistoryNeedsASnapshotThatKnowsTheMembers(t *testing.T) {
	w := NewWithT(t)
	c := membership.New(store.Discard{}, membership.Options{})
	_, err := c.Apply(membership.AddChange(membership.Member{ID: 1, PeerURLs: []string{"http://127.0.0.1:1"}}))
	w.Expect(err).NotTo(HaveOccurred())
	good := snapshotOf(c)
	w.Expect(store.MembersAt(good).Members()).To(HaveLen(1))
	for name, data := range map[string]string{"no data": "", "not JSON": "x", "no members": "{}"} {
		bad := proto.CloneOf(good)
		bad.Data = []byte(data)
		w.Expect(store.MembersAt(bad)).To(BeNil(), name)
		w.Expect((&Applier{history: store.MembersAt(bad)}).wasRefused(membership.RemoveChange(1))).To(BeFalse(), name)
	}
}

func TestChangeReachesRaftAndItsCallerWhetherOrNotItIsRejected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const state = "applier: a committed membership change was rejected"
		w, l, before := NewWithT(t), newLoop(t), rare.Counts()[state]
		change := func() (members []membership.Member, err error) {
			var wg sync.WaitGroup
			wg.Go(func() { members, err = l.proposer.ChangeMembers(t.Context(), addMember(1)) })
			l.Apply([]*raftpb.Entry{l.nextProposed()})
			wg.Wait()
			return members, err
		}
		w.Expect(change()).To(HaveExactElements(HaveField("ID", uint64(1))))
		w.Expect(l.takeCalls()).To(HaveExactElements("count 1", "configure 1", "link", "term 1", "maybe snapshot"))
		w.Expect(change()).Error().To(HaveOccurred(), "the member exists")
		w.Expect(l.takeCalls()).To(HaveExactElements("count 1", "configure 0", "term 1", "maybe snapshot"))

		w.Expect(l.takeLog()).To(HaveExactElements("applied a membership change", "rejected a membership change"))
		w.Expect(countsOf(&l.Meter.MemberWrites)).To(Equal(map[string]uint64{"create": 1}))
		w.Expect(countsOf(&l.Meter.RefusedWrites)).To(Equal(map[string]uint64{"create": 1}))
		w.Expect(rare.Counts()[state]).To(Equal(before + 1))
	})
}

// The member list in a database of an old etcd release may be incomplete.
func TestReplayRemovesAMemberThatTheDatabaseLacks(t *testing.T) {
	w, history := NewWithT(t), membership.New(store.Discard{}, membership.Options{})
	for id := range uint64(2) {
		w.Expect(history.Apply(addMember(id + 1))).Error().NotTo(HaveOccurred())
	}
	a := &Applier{history: history, state: &apply.State{Members: membership.New(store.Discard{}, membership.Options{})}}
	w.Expect(a.wasRefused(membership.RemoveChange(2))).To(BeFalse())
}
