package raftnode

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
)

// No time passes here but what is skipped: one skip is short of an election timeout of 10 ticks, three are longer than any.
func TestSkipWait(t *testing.T) {
	w := NewWithT(t)
	d := &disk{}
	var n *Node
	n, err := New(Config{
		ID: 1, TickInterval: time.Hour, ElectionTicks: 10, PreVote: true, Storage: raft.NewMemoryStorage(), Bootstrap: []raft.Peer{{ID: 1}}, WAL: d,
		Machine:       confLog{&log{disk: d}, func() *Node { return n }},
		SaveSnapshot:  func(*raftpb.Snapshot) error { return nil },
		Send:          func([]*raftpb.Message) {},
		SendSnapshot:  func(*raftpb.Message) {},
		LeaderChanged: func(uint64, uint64) {},
		ReadReady:     func(raft.ReadState) {},
		Fatal:         func(err error) { t.Error(err) },
		Logger:        zap.NewNop(),
	})
	w.Expect(err).NotTo(HaveOccurred())
	n.Run()
	t.Cleanup(n.Stop)
	n.SkipWait()
	w.Consistently(n.Leader, "50ms").Should(BeZero())
	n.SkipWait()
	n.SkipWait()
	w.Eventually(n.Leader, "10s").Should(BeEquivalentTo(1))
	term := n.Term()
	for range 10 {
		n.SkipWait() // who leads waits for nobody
	}
	w.Consistently(n.Term, "50ms").Should(Equal(term))
}

func TestSkipWaitDoesNotDisturbALeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewWithT(t)
		var requests atomic.Int64
		g := newAdaptedGroup(t, 3, nil, func(c *Config) {
			send := c.Send
			c.Send = func(all []*raftpb.Message) {
				for _, m := range all {
					if m.GetType() == raftpb.MsgPreVote || m.GetType() == raftpb.MsgVote {
						requests.Add(1)
					}
				}
				send(all)
			}
		})
		w.Eventually(g.leader, "10s").ShouldNot(BeZero())
		time.Sleep(time.Second)
		before, follower := requests.Load(), g.nodes[g.leader()%3+1]
		for range 3 {
			follower.SkipWait()
		}
		time.Sleep(time.Second)
		w.Expect(requests.Load()).To(Equal(before))
	})
}

func TestSkipWaitLeavesTwoTicks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScripted(t)
		s.SkipWait()
		s.w.Expect(call(s.Node, func(c *core) int { return c.cfg.ElectionTicks - c.ticks })).To(Equal(2))
	})
}
