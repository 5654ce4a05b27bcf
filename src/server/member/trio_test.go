package member

import (
	"context"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"

	"quoin.dev/server/config"
	"quoin.dev/server/errs"
)

func TestThreeMembersReplicateWrites(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := newTrio(t, nil)
		c.start(t, 0, 1, 2)
		for i, m := range c.members {
			m.put(t, "from", strconv.Itoa(i))
			for _, reader := range c.members {
				w.Expect(reader.ReadIndex(t.Context())).To(Succeed())
				w.Expect(reader.get(t, "from")).To(Equal(strconv.Itoa(i)))
			}
		}
		gone := c.awaitLeader(t)
		c.stop(gone)
		left := c.members[(gone+1)%3]
		left.put(t, "without", "it")
		c.start(t, gone)
		w.Expect(c.members[gone].ReadIndex(t.Context())).To(Succeed())
		w.Expect(c.members[gone].get(t, "without")).To(Equal("it"))
		for _, m := range c.members {
			w.Expect(m.ReadIndex(t.Context())).To(Succeed())
			w.Expect(m.hash(t)).To(Equal(left.hash(t)))
		}
	})
}

// etcd#13933: a member that stops right after receiving a snapshot restarts from it.
func TestMemberIsBroughtUpToDateBySnapshot(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := newTrio(t, func(cfg *config.Config) { cfg.Raft.SnapshotCount, cfg.Raft.SnapshotCatchupEntries = 20, 5 })
		c.start(t, 0, 1, 2)
		late := (c.awaitLeader(t) + 1) % 3
		c.stop(late)
		from := c.members[(late+1)%3]
		for i := range 100 {
			from.put(t, "k"+strconv.Itoa(i%7), strconv.Itoa(i))
		}
		for i, m := range c.members {
			if i != late {
				w.Eventually(func() uint64 { first, _ := m.dir.Log.FirstIndex(); return first }, soon).Should(BeNumerically(">", 20), "the raft log is compacted")
			}
		}
		for range 2 {
			c.start(t, late)
			w.Expect(c.members[late].lastSnapshot()).To(BeNumerically(">=", 20))
			w.Expect(c.members[late].hash(t)).To(Equal(from.hash(t)))
			w.Expect(c.members[late].Topology.Members()).To(Equal(from.Topology.Members()))
			c.stop(late)
		}
		c.start(t, late)
		c.members[late].put(t, "from", "the late one")
		w.Expect(from.ReadIndex(t.Context())).To(Succeed())
		w.Expect(from.get(t, "from")).To(Equal("the late one"))
	})
}

// etcd#21375, etcd#20418: no read is stale during repeated leadership transfers.
func TestReadsWhileLeadershipMoves(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := newTrio(t, nil)
		c.start(t, 0, 1, 2)
		acknowledged := int64(0)
		for n := range 20 {
			if leads := c.leader(); leads >= 0 {
				c.members[leads].Node.TransferLeader(c.members[(leads+1+n%2)%3].ID)
			}
			// A put that is forwarded to the departing leader may be lost.
			for revision := int64(0); revision == 0; acknowledged = max(acknowledged, revision) {
				revision = c.members[n%3].tryPut(t, "n", 200*time.Millisecond)
			}
			results := make(chan error, 3)
			for _, m := range c.members {
				go func() { results <- m.ReadIndex(t.Context()) }()
			}
			for range c.members {
				w.Expect(<-results).To(Succeed())
			}
			for _, m := range c.members {
				w.Expect(m.Status().Revision).To(BeNumerically(">=", acknowledged))
			}
		}
	})
}

// A member without a quorum returns etcd's errors, and still serves local reads.
func TestWithoutAQuorum(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := newTrio(t, nil)
		c.start(t, 0, 1, 2)
		c.members[0].put(t, "a", "1")
		w.Expect(c.members[0].ReadIndex(t.Context())).To(Succeed())
		c.stop(1)
		c.stop(2)
		m := c.members[0]
		w.Eventually(m.Node.Leader, soon).Should(BeZero())
		w.Expect(m.get(t, "a")).To(Equal("1"))
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		defer cancel()
		w.Expect(m.ReadIndex(ctx)).To(MatchError(context.DeadlineExceeded))
		w.Expect(m.Status().Leader).To(BeZero())
		w.Expect(m.Leadership.TimeoutError(time.Now())).To(MatchError(errs.ErrTimeout))
		w.Expect(m.Topology.QuorumConnected(time.Now())).To(BeFalse())
		c.start(t, 1)
		m.put(t, "a", "2")
	})
}

// This test inspects all goroutines of the process, so it must not run in parallel with others.
func TestStoppedMembersLeaveNothingRunning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewWithT(t)
		c := newTrio(t, nil)
		c.start(t, 0, 1, 2)
		c.members[0].put(t, "a", "1")
		for i := range c.members {
			c.stop(i)
		}
		w.Eventually(func() string {
			stacks := make([]byte, 1<<20)
			var left []string
			for _, stack := range strings.Split(string(stacks[:runtime.Stack(stacks, true)]), "\n\n") {
				// The tests' own goroutines and the peer ports' accept loops are still running.
				ofTest := strings.Contains(stack, "testing.tRunner") || strings.Contains(stack, "http.(*Server).Serve(")
				if strings.Contains(stack, "quoin.dev/") && !ofTest || strings.Contains(stack, "http.(*persistConn)") {
					left = append(left, stack)
				}
			}
			return strings.Join(left, "\n\n")
		}, soon, time.Second).Should(BeEmpty())
	})
}
