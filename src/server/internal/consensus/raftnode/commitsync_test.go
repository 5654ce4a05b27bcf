package raftnode

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

func (d *disk) durableCommit() uint64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.syncedCommit
}

// proposeChange proposes a change at an idle leader, and returns its index.
func (g *group) proposeChange(t *testing.T, leader uint64, kind raftpb.ConfChangeType, id uint64) uint64 {
	t.Helper()
	w, index := NewWithT(t), g.nodes[leader].Commit()+1
	data, err := proto.Marshal(&raftpb.ConfChange{Type: &kind, NodeId: &id})
	w.Expect(err).NotTo(HaveOccurred())
	w.Expect(g.nodes[leader].Propose(Proposal{Data: data, Type: raftpb.EntryConfChange})).To(Succeed())
	return index
}

// newIdleGroup returns a group whose disks take 15 ms for each further sync, and its leader.
func newIdleGroup(t *testing.T, size int) (g *group, leader uint64) {
	t.Helper()
	g = newGroup(t, size, nil)
	leader = g.settled(t, 0)
	time.Sleep(50 * time.Millisecond)
	for _, d := range g.disks {
		d.delay.Store(int64(15 * time.Millisecond))
	}
	return g, leader
}

func TestCommitOfAChangeIsSyncedBeforeItTakesEffect(t *testing.T) {
	for kind, name := range raftpb.ConfChangeType_name {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g, leader := newIdleGroup(t, 2)
				follower := 3 - leader
				index := g.proposeChange(t, leader, raftpb.ConfChangeType(kind), follower)
				NewWithT(t).Eventually(func() uint64 {
					if g.nodes[follower].Commit() >= index && g.disks[leader].durableCommit() < index {
						t.Fatal("the leader announced a commit that it has not synced")
					}
					for id, n := range g.nodes {
						if n.Applied() >= index && g.disks[id].durableCommit() < index {
							t.Fatalf("node %d applied a change whose commit it has not synced", id)
						}
					}
					return g.nodes[follower].Applied()
				}, "1s", "1ms").Should(Equal(index))
			})
		})
	}
}

func TestCommitOfAWriteIsNotSynced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewWithT(t)
		g, leader := newIdleGroup(t, 2)
		w.Expect(g.nodes[leader].Propose(Proposal{Data: []byte("a")})).To(Succeed())
		time.Sleep(16 * time.Millisecond)
		w.Expect(g.logs[3-leader].list()).To(Equal([]string{"a"}))
		time.Sleep(50 * time.Millisecond)
		w.Expect(g.disks[leader].durableCommit()).To(BeNumerically("<", g.nodes[leader].Commit()))
	})
}

// With four voters, one is down. In both cases, the remaining ones are no quorum of the old voters.
func TestNeededLeaderLearnsOfItsRemovalFromItsSuccessor(t *testing.T) {
	for _, size := range []uint64{2, 4} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := NewWithT(t)
				g, old := newIdleGroup(t, int(size))
				if size == 4 {
					g.cutOff(old%size + 1)
				}
				index := g.proposeChange(t, old, raftpb.ConfChangeRemoveNode, old)
				w.Eventually(g.nodes[old].Commit, "1s", "1ms").Should(BeNumerically(">=", index))
				w.Expect(g.leader()).NotTo(BeElementOf(old, uint64(0)))
				w.Expect(g.disks[g.leader()].durableCommit()).To(BeNumerically(">=", index))
			})
		})
	}
}

// rejectRemovals is a state machine that rejects the removal of node 1.
type rejectRemovals struct{ Machine }

func (m rejectRemovals) Apply(entries []*raftpb.Entry) {
	if !removes(entries[0], 1) {
		m.Machine.Apply(entries)
	}
}

func TestSoleVoterCommitsItsOwnRemoval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newAdaptedGroup(t, 1, nil, func(c *Config) { c.Machine = rejectRemovals{c.Machine} })
		time.Sleep(time.Second)
		index := g.proposeChange(t, 1, raftpb.ConfChangeRemoveNode, 1)
		NewWithT(t).Eventually(g.nodes[1].Applied).Should(Equal(index))
	})
}

func TestLeaderThatCannotSyncACommitIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, old := newIdleGroup(t, 3)
		g.disks[old].delay.Store(int64(2 * time.Second))
		index := g.proposeChange(t, old, raftpb.ConfChangeUpdateNode, old)
		NewWithT(t).Eventually(g.nodes[old%3+1].Applied, "1s").Should(BeNumerically(">", index))
	})
}

func TestUnfitSuccessorCommitsTheRemovalOfTheLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, old := newIdleGroup(t, 2)
		successor := g.nodes[3-old]
		g.disks[old].delay.Store(0)
		index := g.proposeChange(t, old, raftpb.ConfChangeRemoveNode, old)
		NewWithT(t).Eventually(successor.Leader, "1s", "1ms").Should(Equal(3 - old))
		successor.SetUnfit(true)
		NewWithT(t).Eventually(successor.Commit, "5s").Should(BeNumerically(">=", index))
	})
}

func removalOf(id uint64) []byte {
	data, _ := proto.Marshal(&raftpb.ConfChange{Type: raftpb.ConfChangeRemoveNode.Enum(), NodeId: &id})
	return data
}

func TestCommitOfAChangeFromBeforeTheRestartIsSynced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFollower(t, withChangeInTheLog(10))
		s.machine.open()
		s.disk.shut()
		s.heartbeat(11)
		s.expectSent("a response announces no commit, so it does not wait", "HeartbeatResp")
		s.disk.open()
		s.w.Expect(s.calls.take()).To(HaveExactElements("append 0", "sync", "apply to 11"))
	})
}

func TestLeaderDoesNotCountTowardItsOwnRemoval(t *testing.T) {
	for kind, commit := range map[raftpb.EntryType]uint64{raftpb.EntryConfChange: 11, raftpb.EntryNormal: 13} {
		synctest.Test(t, func(t *testing.T) {
			s := newEstablishedLeader(t)
			s.submit(Proposal{Type: kind, Data: removalOf(1)})
			s.submit(Proposal{Data: removalOf(1)})
			s.acknowledge(2, 13)
			s.w.Expect(s.Commit()).To(Equal(commit), "with the removal as the data of an %v", kind)
		})
	}
}

func TestOwnRemovalIsForgottenWhenItIsOverwritten(t *testing.T) {
	for index, want := range map[uint64]uint64{4: 0, 5: 0, 6: 5} {
		b := commitBarrier{id: 1}
		b.track([]*raftpb.Entry{{Index: new(uint64(5)), Type: raftpb.EntryConfChange.Enum(), Data: removalOf(1)}}, 0)
		b.track([]*raftpb.Entry{{Index: &index, Type: raftpb.EntryConfChange.Enum(), Data: removalOf(2)}}, 0)
		NewWithT(t).Expect(b.removal).To(Equal(want), "after another change at index %d", index)
	}
}
