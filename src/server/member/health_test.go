package member

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"quoin.dev/pkg/vfs"
	"quoin.dev/pkg/vfs/vfstest"
	"quoin.dev/server/errs"
	"quoin.dev/server/internal/base/health"
)

// startOnFS starts a single member on fs. The channel receives its fatal error.
func startOnFS(t *testing.T, fs vfs.FS) (*Member, <-chan error) {
	t.Helper()
	fatal := make(chan error, 1)
	m := startWith(t, Options{Config: singleConfig(t), FS: fs, Fatal: func(err error) { fatal <- err }})
	NewWithT(t).Eventually(m.Ready(), soon).Should(BeClosed())
	return m, fatal
}

func (m *Member) reasons() []error {
	reasons, _ := m.Health.Reasons()
	return reasons
}

// etcd#13527
func TestStuckDiskIsReported(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		fault := vfstest.NewFault(vfs.OS())
		m, _ := startOnFS(t, fault)
		w.Eventually(m.reasons, soon).Should(BeEmpty(), "the disk may have been slow at the start")
		_, changed := m.Health.Reasons()
		gate := make(chan struct{})
		release := sync.OnceFunc(func() { close(gate) })
		t.Cleanup(release)
		fault.Add(vfstest.Rule{Op: vfstest.OpSync, Do: func() { <-gate }})
		put := make(chan error, 1)
		go func() { put <- m.do(t, putOf("k", 1)) }()
		w.Eventually(changed, soon).Should(BeClosed())
		w.Expect(m.reasons()).To(Equal([]error{health.ErrDiskStalled}))
		w.Expect(m.Status().Unwell).To(Equal([]error{health.ErrDiskStalled}))
		w.Expect(m.Condition()).To(HavePrefix("not ready: "))
		w.Eventually(put, soon).Should(Receive(MatchError(errs.ErrTimeout)), "the only member is ready until its writes fail")
		release()
		w.Eventually(m.reasons, soon).Should(BeEmpty())
		m.Stop()
		w.Expect(m.reasons()).To(Equal([]error{errs.ErrStopped}))
	})
}

// A failed write or sync is fatal: the data may be lost, and a retry could falsely succeed.
func TestDiskErrorIsFatal(t *testing.T) {
	t.Parallel()
	for _, op := range []vfstest.Op{vfstest.OpSync, vfstest.OpWrite} {
		runSimulated(t, string(op), func(t *testing.T) {
			w := NewWithT(t)
			fault := vfstest.NewFault(vfs.OS())
			m, fatal := startOnFS(t, fault)
			m.put(t, "before", "1")
			broken := errors.New("broken")
			fault.Add(vfstest.Rule{Op: op, Err: broken})
			put := make(chan error, 1)
			go func() { put <- m.do(t, putOf("k", 1)) }()
			w.Eventually(fatal, soon).Should(Receive(MatchError(broken)))
			fault.Heal() // too late
			m.Stop()
			w.Eventually(put, soon).Should(Receive(MatchError(errs.ErrStopped)), "nothing more is acknowledged")
		})
	}
}

// An unhealthy leader transfers the leadership, and continues as a follower.
func TestUnhealthyLeaderTransfersLeadership(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := newTrio(t, nil)
		c.start(t, 0, 1, 2)
		first := c.awaitLeader(t)
		noError(t, c.members[first].Arbiter.CompareFirst(soonCtx(t))) // a later confirmation would end the condition
		c.members[first].Health.SetDiffers(errs.ErrDiffers)
		w.Eventually(c.leader, soon).ShouldNot(Or(Equal(-1), Equal(first)))
		w.Consistently(c.leader, never).ShouldNot(Equal(first))
		c.members[(first+1)%3].put(t, "k", "v")
		w.Expect(c.members[first].ReadIndex(t.Context())).To(Succeed(), "it is part of the cluster")
	})
}

// The watchdog's probe detects a blocked WAL write and an unresponsive raft loop.
func TestProbe(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		fault := vfstest.NewFault(vfs.OS())
		m, _ := startOnFS(t, fault)
		w.Expect(m.Monitor.Probe(t.Context(), time.Minute)).To(Succeed())
		w.Expect(m.Condition()).To(HavePrefix("leader, term "))
		gate := make(chan struct{})
		release := sync.OnceFunc(func() { close(gate) })
		t.Cleanup(release)
		fault.Add(vfstest.Rule{Op: vfstest.OpSync, Do: func() { <-gate }})
		put := make(chan error, 1)
		go func() { put <- m.do(t, putOf("k", 1)) }()
		w.Eventually(func() error { return m.Monitor.Probe(t.Context(), time.Millisecond) }, soon).Should(MatchError(ContainSubstring("a WAL write has been blocked")))
		w.Expect(m.Monitor.Probe(t.Context(), time.Minute)).To(Succeed(), "the bound is for the caller to choose")
		release()
		w.Eventually(put, soon).Should(Receive(BeNil()))
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		w.Eventually(func() error { return m.Monitor.Probe(ended, time.Minute) }, soon).Should(MatchError(ContainSubstring("raft is not responding")))
		m.Stop()
		w.Expect(m.Monitor.Probe(t.Context(), time.Minute)).To(Succeed())
	})
}
