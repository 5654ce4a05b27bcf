package raftnode

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// wire records the messages of a group, and withholds those that a test selects.
type wire struct {
	*group
	leaderID, followerID, otherID uint64

	mu       sync.Mutex
	sent     []raftpb.MessageType
	withhold func(*raftpb.Message) bool
	withheld []*raftpb.Message
}

// newWire returns a group that has a leader and is at rest.
func newWire(t *testing.T, size int) *wire {
	t.Helper()
	w := &wire{}
	w.group = newAdaptedGroup(t, size, nil, func(c *Config) {
		send := c.Send
		c.Send = func(messages []*raftpb.Message) { send(slices.DeleteFunc(messages, w.record)) }
	})
	time.Sleep(time.Second + time.Millisecond) // between two ticks
	w.leaderID = w.leader()
	w.followerID = w.leaderID%uint64(size) + 1
	w.otherID = w.followerID%uint64(size) + 1
	w.take(nil)
	return w
}

func (w *wire) record(m *raftpb.Message) (withheld bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if withheld = w.withhold != nil && w.withhold(m); withheld {
		w.withheld = append(w.withheld, m)
	}
	w.sent = append(w.sent, m.GetType())
	return withheld
}

// take returns what was sent and withheld since the last call, and selects what to withhold from now on.
func (w *wire) take(withhold func(*raftpb.Message) bool) (sent []raftpb.MessageType, withheld []*raftpb.Message) {
	synctest.Wait()
	w.mu.Lock()
	defer w.mu.Unlock()
	sent, withheld = w.sent, w.withheld
	w.sent, w.withheld, w.withhold = nil, nil, withhold
	return sent, withheld
}

func ofType(t raftpb.MessageType) func(*raftpb.Message) bool {
	return func(m *raftpb.Message) bool { return m.GetType() == t }
}

func TestReadsNeedHeartbeatsUnlessLeaderAndFollowerAreAQuorum(t *testing.T) {
	for size, needsHeartbeats := range map[int]bool{2: false, 3: false, 4: true, 5: true} {
		synctest.Test(t, func(t *testing.T) {
			w, g := NewWithT(t), newWire(t, size)
			g.nodes[g.followerID].ReadIndex([]byte("follower"))
			sent, _ := g.take(nil)
			w.Expect(slices.Contains(sent, raftpb.MsgHeartbeat)).To(Equal(needsHeartbeats), "%d voters", size)
			w.Expect(g.reads(g.followerID)).To(Equal(1))

			g.nodes[g.leaderID].ReadIndex([]byte("leader"))
			sent, _ = g.take(nil)
			w.Expect(sent).To(ContainElement(raftpb.MsgHeartbeat), "%d voters", size)
		})
	}
}

func TestALearnerFormsNoQuorumForReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, g := NewWithT(t), newWire(t, 3)
		g.nodes[g.leaderID].ApplyConfChange(&raftpb.ConfChange{Type: raftpb.ConfChangeAddLearnerNode.Enum(), NodeId: new(g.followerID)})
		g.take(func(m *raftpb.Message) bool { return m.GetFrom() == g.otherID })
		g.nodes[g.followerID].ReadIndex([]byte("read"))
		synctest.Wait()
		w.Expect(g.reads(g.followerID)).To(BeZero())
	})
}

func TestTheResponseOfADeposedLeaderIsIgnored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, g := NewWithT(t), newWire(t, 3)
		follower, term := g.nodes[g.followerID], g.nodes[g.followerID].Term()
		g.take(ofType(raftpb.MsgReadIndexResp))
		follower.ReadIndex([]byte("read"))
		_, late := g.take(nil)
		w.Expect(late).To(HaveLen(1))

		g.nodes[g.leaderID].TransferLeader(g.otherID)
		w.Eventually(follower.Leader, "1s").Should(Equal(g.otherID))
		w.Expect(follower.Term()).To(BeNumerically(">", term))
		follower.Step(late[0])
		synctest.Wait()
		w.Expect(g.reads(g.followerID)).To(BeZero())
	})
}

func TestANewLeaderServesNoFollowerBeforeItsFirstCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, g := NewWithT(t), newWire(t, 3)
		g.take(ofType(raftpb.MsgAppResp))
		g.nodes[g.leaderID].TransferLeader(g.otherID)
		synctest.Wait()
		w.Expect(g.nodes[g.followerID].Leader()).To(Equal(g.otherID))
		g.nodes[g.followerID].ReadIndex([]byte("read"))
		g.take(nil)
		w.Expect(g.reads(g.followerID)).To(BeZero())
		w.Eventually(func() int { return g.reads(g.followerID) }, "1s").Should(Equal(1))
	})
}

func TestReadSeesTheMessagesOfItsOwnBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newLeader(t)
		read := func() *raftpb.Message {
			return addressed(raftpb.MsgReadIndex, 2, 0, &raftpb.Message{Entries: []*raftpb.Entry{{Data: []byte("token")}}})
		}
		s.inbox.addMessages(addressed(raftpb.MsgAppResp, 3, 2, &raftpb.Message{Index: new(uint64(11))}), read())
		s.expectSent("the batch has the first commit", "ReadIndexResp index=11 entries=1")
		s.inCore(func(*core) {})
		s.expectSent("there is one response")
		s.inbox.addMessages(addressed(raftpb.MsgHeartbeat, 3, 3, &raftpb.Message{}), read())
		s.expectSent("the batch deposes the leader")
	})
}

func TestSoleVoterHoldsTheNewestReadsUntilItsFirstCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScripted(t, func(s *scripted) { s.config.Storage = storageWith(s.w, 1) })
		s.syncDelay.Store(int64(tick / 4))
		s.Campaign()
		s.sleep(tick / 4) // its vote is synced, and its first entry is not
		var want []raft.ReadState
		for i := range byte(2 * maxHeldReads) {
			s.ReadIndex([]byte{i})
			want = append(want, raft.ReadState{Index: 11, RequestCtx: []byte{i}})
		}
		s.w.Expect(s.answers.take()).To(BeEmpty())
		s.sleep(tick / 4)
		s.w.Expect(s.answers.take()).To(Equal(want[maxHeldReads:]))
		index, alone := s.CommitAlone()
		s.w.Expect(alone).To(BeTrue())
		s.w.Expect(index).To(BeEquivalentTo(11))
	})
}
