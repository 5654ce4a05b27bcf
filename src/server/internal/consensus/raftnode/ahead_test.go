package raftnode

import (
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// stuck is the delay of a disk that does not respond during a test.
const stuck = int64(10 * time.Second)

// newAheadGroup starts three nodes that apply before they sync, and returns their leader and followers. Messages for which drop
// returns true are lost.
func newAheadGroup(t *testing.T, drop func(*raftpb.Message) bool) (g *group, leader, a, b uint64) {
	t.Helper()
	g = newAdaptedGroup(t, 3, nil, func(c *Config) {
		c.Limits.UnsyncedBytes = 1 << 20
		send := c.Send
		c.Send = func(messages []*raftpb.Message) {
			for _, m := range messages {
				if drop == nil || !drop(m) {
					send([]*raftpb.Message{m})
				}
			}
		}
	})
	NewWithT(t).Eventually(g.leader, "10s").ShouldNot(BeZero())
	time.Sleep(time.Second)
	leader = g.leader()
	return g, leader, leader%3 + 1, (leader+1)%3 + 1
}

// proposeEach proposes count entries, a tenth of a tick apart.
func proposeEach(t *testing.T, n *Node, count int) {
	t.Helper()
	for i := range count {
		NewWithT(t).Expect(n.Propose(Proposal{Data: fmt.Append(nil, i)})).To(Succeed())
		time.Sleep(time.Millisecond)
	}
}

func TestFeedRecoversFromLostAppends(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewWithT(t)
		var lossy, appends, sentEntries atomic.Uint64
		g, leader, stalled, _ := newAheadGroup(t, func(m *raftpb.Message) bool {
			if m.GetType() != raftpb.MsgApp || m.GetTo() != lossy.Load() {
				return false
			}
			sentEntries.Add(uint64(len(m.GetEntries())))
			return appends.Add(1)%301 == 0
		})
		g.disks[stalled].delay.Store(stuck)
		lossy.Store(stalled)
		synced := g.nodes[stalled].Synced()
		proposeEach(t, g.nodes[leader], 2000)
		time.Sleep(5 * g.nodes[leader].cfg.TickInterval)
		w.Expect(g.logs[stalled].list()).To(Equal(g.logs[leader].list()))
		w.Expect(sentEntries.Load()).To(BeNumerically("<", 4000), "it is not sent everything again after each loss")
		w.Expect(g.nodes[leader].Status().Progress[stalled].Match).To(Equal(synced), "a receipt is no acknowledgement")
	})
}

// The feed begins after the appends that raft has in flight, and one of those is lost.
func TestNewFeedGoesBackAtTheFirstRejection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var lossy, appends atomic.Uint64
		g, leader, stalled, _ := newAheadGroup(t, func(m *raftpb.Message) bool {
			return m.GetType() == raftpb.MsgApp && m.GetTo() == lossy.Load() && len(m.GetEntries()) > 0 && appends.Add(1) == 2
		})
		g.disks[stalled].delay.Store(stuck)
		lossy.Store(stalled)
		proposeEach(t, g.nodes[leader], 3)
		time.Sleep(restartTicks * g.nodes[leader].cfg.TickInterval)
		NewWithT(t).Expect(g.logs[stalled].list()).To(Equal(g.logs[leader].list()))
	})
}

// The link to one follower carries half of what is written, so raft's window is full.
func TestFeedSendsLittleTwiceOverASlowLink(t *testing.T) {
	const entries, entryBytes = 1000, 20 << 10
	for _, sync := range []time.Duration{100 * time.Microsecond, 8 * time.Millisecond, 15 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			var distant atomic.Uint64
			var sentBytes atomic.Int64
			link := make(chan func(), 1<<16)
			g := newAdaptedGroup(t, 3, nil, func(c *Config) {
				c.Limits.UnsyncedBytes, c.Limits.InflightBytes = 100<<20, 2<<20
				send := c.Send
				c.Send = func(messages []*raftpb.Message) {
					for _, m := range messages {
						if m.GetType() != raftpb.MsgApp || m.GetTo() != distant.Load() {
							send([]*raftpb.Message{m})
							continue
						}
						sentBytes.Add(appendBytes(m))
						link <- func() {
							time.Sleep(time.Duration(appendBytes(m)) * 2 * time.Millisecond / entryBytes)
							send([]*raftpb.Message{m})
						}
					}
				}
			})
			NewWithT(t).Eventually(g.leader, "10s").ShouldNot(BeZero())
			leader, follower := g.nodes[g.leader()], g.leader()%3+1
			g.disks[follower].delay.Store(int64(sync))
			distant.Store(follower)
			go func() {
				for range entries {
					_ = leader.Propose(Proposal{Data: make([]byte, entryBytes)}) // the loop below notices a missing entry
					time.Sleep(time.Millisecond)
				}
			}()
			w := NewWithT(t)
			for began := time.Now(); g.nodes[follower].Applied() < entries; {
				select {
				case deliver := <-link:
					deliver()
				case <-time.After(time.Millisecond):
				}
				w.Expect(time.Since(began)).To(BeNumerically("<", 3*time.Second))
			}
			w.Expect(sentBytes.Load()).To(BeNumerically("<", entries*entryBytes*11/10), "with syncs of %v", sync)
		})
	}
}

// etcd sends the entries after the last acknowledgement once for each heartbeat response.
func TestLeaderThatIgnoresReceipts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, leader, stalled, _ := newAheadGroup(t, func(m *raftpb.Message) bool {
			if m.GetType() == raftpb.MsgHeartbeatResp || m.GetType() == raftpb.MsgAppResp {
				m.Commit = nil
			}
			return false
		})
		g.disks[stalled].delay.Store(stuck)
		proposeEach(t, g.nodes[leader], 10)
		g.nodes[leader].ReportUnreachable(stalled)
		proposeEach(t, g.nodes[leader], 100)
		time.Sleep(2 * g.nodes[leader].cfg.TickInterval)
		NewWithT(t).Expect(g.logs[stalled].list()).To(HaveLen(110))
	})
}

func TestCandidateLeadsOnlyInASyncedTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewWithT(t)
		g, leader, slow, _ := newAheadGroup(t, nil)
		g.disks[slow].delay.Store(int64(50 * time.Millisecond))
		g.nodes[leader].TransferLeader(slow)
		time.Sleep(49 * time.Millisecond)
		w.Expect(g.nodes[slow].Status().RaftState).To(Equal(raft.StateCandidate), "although both others have voted for it")
		time.Sleep(2 * time.Millisecond)
		w.Expect(g.leader()).To(Equal(slow))
	})
}

func TestVoteFollowsItsSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewWithT(t)
		var votes atomic.Int32
		g, leader, candidate, slow := newAheadGroup(t, func(m *raftpb.Message) bool {
			if m.GetType() == raftpb.MsgVoteResp {
				votes.Add(1)
			}
			return false
		})
		g.disks[slow].delay.Store(int64(50 * time.Millisecond))
		votes.Store(0)
		g.nodes[leader].TransferLeader(candidate)
		time.Sleep(49 * time.Millisecond)
		w.Expect(votes.Load()).To(BeEquivalentTo(1), "only that of the old leader")
		time.Sleep(100 * time.Millisecond)
		w.Expect(votes.Load()).To(BeEquivalentTo(2))
	})
}

func TestStalledNodeStartsNoElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var quiet atomic.Bool
		var candidate atomic.Uint64
		g, leader, stalled, _ := newAheadGroup(t, func(m *raftpb.Message) bool {
			return quiet.Load() && (m.GetType() == raftpb.MsgHeartbeat || m.GetType() == raftpb.MsgPreVote && m.GetFrom() != candidate.Load())
		})
		g.nodes[stalled].Campaign() // a round of pre-votes that fails
		time.Sleep(time.Second)
		g.disks[stalled].delay.Store(stuck)
		proposeEach(t, g.nodes[leader], 1)
		term := g.nodes[stalled].Term()
		candidate.Store(stalled)
		quiet.Store(true)
		time.Sleep(5 * time.Second)
		NewWithT(t).Expect(g.nodes[stalled].Term()).To(Equal(term))
	})
}

func TestSlowWrite(t *testing.T) {
	for name, c := range map[string]struct{ own, others, want time.Duration }{
		"only this disk is slow": {own: 30 * time.Millisecond, want: 30 * time.Millisecond},
		"all are slow":           {own: 30 * time.Millisecond, others: 25 * time.Millisecond},
		"it is a little slower":  {own: 5 * time.Millisecond},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := NewWithT(t)
			g, leader, slow, _ := newAheadGroup(t, nil)
			for _, d := range g.disks {
				d.delay.Store(int64(c.others))
			}
			g.disks[slow].delay.Store(int64(c.own))
			proposeEach(t, g.nodes[leader], 300)
			w.Expect(g.nodes[slow].SlowWrite(time.Now())).To(Equal(c.want), name)
			time.Sleep(2 * slowMemory)
			w.Expect(g.nodes[slow].SlowWrite(time.Now())).To(BeZero(), name)
		})
	}
}

func TestAwaitPace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewWithT(t)
		g, leader, stalled, _ := newAheadGroup(t, nil)
		n := g.nodes[stalled]
		writeAndWait := func(bytes int) time.Duration {
			w.Expect(g.nodes[leader].Propose(Proposal{Data: make([]byte, bytes)})).To(Succeed())
			synctest.Wait()
			begun := time.Now()
			n.AwaitPace(t.Context())
			return time.Since(begun)
		}
		w.Expect(writeAndWait(4*minStepBytes)).To(BeZero(), "a healthy disk")
		writeAndWait(1)
		g.disks[stalled].delay.Store(stuck)
		w.Expect(writeAndWait(minStepBytes)).To(BeZero())
		w.Expect(writeAndWait(2 * minStepBytes)).To(BeNumerically("~", n.electionTimeout()*6/10, n.cfg.TickInterval))
		w.Expect(writeAndWait(20 * minStepBytes)).To(Equal(n.electionTimeout()))
		time.Sleep(10 * n.electionTimeout())
		w.Expect(writeAndWait(minStepBytes)).To(BeZero(), "a stalled disk")
	})
}

func TestSlowDiskIsOutpacedLaterThanOneThatStalls(t *testing.T) {
	for before, want := range map[time.Duration]time.Duration{0: 100 * time.Millisecond, 30 * time.Millisecond: 300 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			g, leader, slow, _ := newAheadGroup(t, nil)
			g.disks[slow].delay.Store(int64(before))
			proposeEach(t, g.nodes[leader], 200)
			time.Sleep(100 * time.Millisecond)
			g.disks[slow].delay.Store(stuck)
			begun := time.Now()
			for !g.nodes[slow].Outpaced(time.Now()) && time.Since(begun) < time.Second {
				proposeEach(t, g.nodes[leader], 1)
			}
			NewWithT(t).Expect(time.Since(begun)).To(Equal(want))
		})
	}
}
