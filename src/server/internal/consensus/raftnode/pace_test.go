package raftnode

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"go.etcd.io/raft/v3/raftpb"
)

func TestPaceLeavesOutElections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for term, want := range map[uint64]time.Duration{3: 2001 * time.Millisecond, 4: time.Millisecond} {
			var p entryTimer
			p.append([]*raftpb.Entry{{Index: new(uint64(7)), Term: new(uint64(3))}})
			time.Sleep(2 * time.Second)
			p.append([]*raftpb.Entry{{Index: new(uint64(8)), Term: new(term)}})
			time.Sleep(time.Millisecond)
			p.stored(8)
			if got := p.delay; got != want {
				t.Errorf("with the next entry in term %d, the delay is %v, want %v", term, got, want)
			}
		}
	})
}

// A follower that needs a snapshot waits for the leader's disk, so nothing commits while that disk hangs. The election timeout is 100 ms.
func TestSlowLeaderWhileAFollowerNeedsASnapshot(t *testing.T) {
	for name, c := range map[string]struct {
		own, others    time.Duration
		silent, yields bool
	}{
		"the other disks are fast":         {own: 2 * time.Second, yields: true},
		"the follower is not yet admitted": {own: 2 * time.Second, silent: true, yields: true},
		"the other disks are as slow":      {own: 2 * time.Second, others: 2 * time.Second},
		"the other disks are half as slow": {own: 2 * time.Second, others: time.Second},
		"the stalls are short":             {own: 250 * time.Millisecond},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := NewWithT(t)
			g := newGroup(t, 3, nil)
			w.Eventually(g.leader, "10s").ShouldNot(BeZero())
			id := g.leader()
			leader, lagging := g.nodes[id], id%3+1
			term := leader.Term()
			cut := func(cut bool) {
				g.mu.Lock()
				defer g.mu.Unlock()
				g.cut[lagging] = cut
			}
			cut(true)
			proposeSteadily(w, leader, 5)
			w.Expect(leader.cfg.Storage.CreateSnapshot(leader.Commit(), &raftpb.ConfState{Voters: []uint64{1, 2, 3}}, nil)).Error().To(Succeed())
			w.Expect(leader.cfg.Storage.Compact(leader.Commit())).To(Succeed())
			cut(c.silent)
			proposeSteadily(w, leader, 5)

			for _, d := range g.disks {
				d.delay.Store(int64(c.others))
			}
			g.disks[id].delay.Store(int64(c.own))
			proposeSteadily(w, leader, 10)
			w.Expect(leader.Term() > term).To(Equal(c.yields), name)
			cut(false)
			proposeSteadily(w, leader, 200)
			w.Expect(leader.Term() > term).To(Equal(c.yields), name)
			w.Expect(g.leader()).NotTo(BeZero(), name)
		})
	}
}

// The fast follower could not get a vote in time, and the quorum would be no faster.
func TestSlowLeaderStaysIfEveryQuorumIsSlow(t *testing.T) {
	for _, size := range []int{2, 3, 5} {
		synctest.Test(t, func(t *testing.T) {
			w := NewWithT(t)
			var punctual atomic.Uint64 // the others answer every third heartbeat, so raft often has them marked as inactive
			g := newAdaptedGroup(t, size, nil, func(c *Config) {
				var heartbeats atomic.Int64
				send := c.Send
				c.Send = func(all []*raftpb.Message) {
					send(slices.DeleteFunc(all, func(m *raftpb.Message) bool {
						return m.GetType() == raftpb.MsgHeartbeatResp && m.GetFrom() != punctual.Load() && heartbeats.Add(1)%3 != 0
					}))
				}
			})
			w.Eventually(g.leader, "10s").ShouldNot(BeZero())
			leader, fast := g.nodes[g.leader()], g.leader()%2+1
			punctual.Store(fast)
			proposeSteadily(w, leader, 5)
			term := leader.Term()
			for id, d := range g.disks {
				if id != fast {
					d.delay.Store(int64(2 * time.Second))
				}
			}
			proposeSteadily(w, leader, 100)
			w.Expect(leader.Term()).To(Equal(term), "%d members", size)
		})
	}
}

// A follower that must not lead ignores the transfer.
func TestUnfitLeaderTriesOtherFollowers(t *testing.T) {
	for offset := range uint64(2) {
		synctest.Test(t, func(t *testing.T) {
			w := NewWithT(t)
			var refusing atomic.Uint64
			g := newAdaptedGroup(t, 3, nil, func(c *Config) {
				send := c.Send
				c.Send = func(all []*raftpb.Message) {
					send(slices.DeleteFunc(all, func(m *raftpb.Message) bool {
						return m.GetType() == raftpb.MsgTimeoutNow && m.GetTo() == refusing.Load()
					}))
				}
			})
			w.Eventually(g.leader, "10s").ShouldNot(BeZero())
			unfit := g.leader()
			proposeSteadily(w, g.nodes[unfit], 1)
			refusing.Store((unfit+offset)%3 + 1)
			g.nodes[unfit].SetUnfit(true)
			w.Eventually(g.leader, "10s").ShouldNot(Or(BeZero(), Equal(unfit)))
		})
	}
}

func proposeSteadily(w *WithT, n *Node, count int) {
	for i := range count {
		w.Expect(n.Propose(Proposal{Data: fmt.Append(nil, i)})).To(Succeed())
		time.Sleep(37 * time.Millisecond)
	}
}

func TestTimingRestartsWhenTheEntryIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p entryTimer
		for range 2 {
			p.append([]*raftpb.Entry{{Index: new(uint64(7))}})
			time.Sleep(time.Second)
		}
		p.stored(7)
		NewWithT(t).Expect(p.delay).To(Equal(time.Second))
	})
}

func TestOnlyALeaderCountsAnOverdueEntry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader, follower := newLeader(t), newFollower(t)
		delays := func(s *scripted) []time.Duration {
			return call(s.Node, func(c *core) []time.Duration { return []time.Duration{c.pace.quorum.delay, c.pace.follower.delay} })
		}
		follower.replicate(10, 10, 1)
		leader.sleep(2 * tick)
		leader.w.Expect(delays(follower)).To(HaveEach(BeZero()))
		leader.w.Expect(delays(leader)).To(HaveEach(2 * tick))
		leader.acknowledge(2, 11)
		leader.sleep(4 * tick)
		leader.w.Expect(delays(leader)).To(HaveExactElements(2*tick, 3*tick), "the followers are sampled at the next tick")
	})
}

func TestDiskIsSlowAfterASeriesOfOutpacedWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFollower(t)
		last := uint64(bareIndex)
		// write stores the next entry. If ahead is 1, a quorum has committed it already.
		write := func(took time.Duration, ahead uint64) time.Duration {
			s.syncDelay.Store(int64(took))
			s.replicate(last, last+ahead, 1)
			s.sleep(took)
			last++
			s.heartbeat(last)
			return s.SlowWrite(time.Now())
		}
		for range minSlowWrites - 1 {
			s.w.Expect(write(tick, 1)).To(BeZero())
		}
		s.w.Expect(write(2*tick, 1)).To(Equal(2 * tick))
		s.w.Expect(s.SlowWrite(time.Now().Add(slowMemory - 1))).To(Equal(2 * tick))
		s.w.Expect(s.SlowWrite(time.Now().Add(slowMemory))).To(BeZero())

		s.sleep(s.electionTimeout()/2 - 1)
		s.w.Expect(write(0, 1)).To(Equal(2*tick), "a throttled disk has quick writes too")
		s.sleep(1)
		s.InWAL(s.Sync)
		synctest.Wait()
		s.w.Expect(s.SlowWrite(time.Now())).To(Equal(2*tick), "a write without entries is no evidence")
		s.w.Expect(write(0, 1)).To(BeZero(), "the disk has recovered")
		for range minSlowWrites {
			s.w.Expect(write(tick, 0)).To(BeZero(), "the quorum is no faster")
		}
	})
}

func TestLeaderBlocksFollowersAfterThreeTimeoutsWithoutAQuorum(t *testing.T) {
	const timeout = 10 * tick
	for name, c := range map[string]struct {
		followers        followers
		stalled, lacking time.Duration // how long the write has taken, and how long the followers have been in this state
		want             bool
	}{
		"one of two replicates":       {followers{count: 2, replicating: 1, match: 11}, 3 * timeout, timeout, true},
		"the stall is shorter":        {followers{count: 2, replicating: 1, match: 11}, 3*timeout - 1, timeout, false},
		"both replicated recently":    {followers{count: 2, replicating: 1, match: 11}, 3 * timeout, timeout - 1, false},
		"none is ahead of its disk":   {followers{count: 2, replicating: 1, match: 10}, 3 * timeout, timeout, false},
		"both replicate":              {followers{count: 2, replicating: 2, match: 11}, 3 * timeout, timeout, false},
		"the followers are no quorum": {followers{count: 1, replicating: 1, match: 11}, 3 * timeout, timeout, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := &core{Node: &Node{cfg: Config{TickInterval: tick, ElectionTicks: 10}}}
			n.appends.init(10)
			n.writing.Begin()
			now := time.Now().Add(c.stalled)
			n.blocksFollowers(now.Add(-c.lacking), followers{count: 2, replicating: 2})
			NewWithT(t).Expect(n.blocksFollowers(now, c.followers)).To(Equal(c.want), name)
		})
	}
}

func TestStalledDiskIsOutpacedOnlyOnceAQuorumIsAhead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFollower(t)
		s.disk.shut()
		s.replicate(10, 10, 1)
		later := time.Now().Add(s.electionTimeout())
		s.w.Expect(s.Outpaced(later)).To(BeFalse())
		s.heartbeat(11)
		s.w.Expect(s.Outpaced(later)).To(BeTrue())
	})
}
