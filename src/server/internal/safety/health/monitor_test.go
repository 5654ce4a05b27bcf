package health

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"go.uber.org/zap"

	"quoin.dev/pkg/meter"
	"quoin.dev/pkg/stall"
	"quoin.dev/server/config"
	"quoin.dev/server/internal/base/stopper"
)

type node struct {
	wal, awaiting, flush stall.Watch
	peersFaster          bool
	unfit                atomic.Bool
}

func (n *node) StalledFor(now time.Time) time.Duration      { return n.wal.For(now) }
func (n *node) AwaitingDiskFor(now time.Time) time.Duration { return n.awaiting.For(now) }
func (n *node) Outpaced(now time.Time) bool                 { return n.peersFaster && n.wal.For(now) >= time.Second }
func (n *node) SetUnfit(unfit bool)                         { n.unfit.Store(unfit) }
func (n *node) Probe(context.Context) error                 { return nil }

func (n *node) read(context.Context) error {
	if n.awaiting.For(time.Now()) > 0 {
		return context.DeadlineExceeded
	}
	return nil
}

func startMonitor(t *testing.T, n *node) *Monitor {
	m := &Monitor{
		Config: config.Default(), Stopper: stopper.New(), Stalls: new(meter.Counter), Health: New(zap.NewNop()), Node: n,
		Applying: new(stall.Watch), Committing: new(stall.Watch), PeerKeepsUp: func(time.Time) bool { return n.peersFaster },
		FlushOverdueFor: n.flush.For, OnStalled: func() {}, Read: n.read,
	}
	m.Stopper.Go(m.Run)
	t.Cleanup(m.Stopper.Stop)
	return m
}

func TestSlowDisk(t *testing.T) {
	for name, c := range map[string]struct {
		took                      time.Duration
		peersFaster, ready, leads bool
	}{
		"all are slow":     {took: 3 * time.Second, ready: true, leads: true},
		"all hang":         {took: 10 * time.Second, leads: true},
		"peers are faster": {took: 3 * time.Second, peersFaster: true},
		"only this hangs":  {took: 10 * time.Second, peersFaster: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			w, n := NewWithT(t), &node{peersFaster: c.peersFaster}
			m := startMonitor(t, n)
			for _, write := range []*stall.Watch{&n.wal, m.Committing} {
				write.Begin()
				time.Sleep(c.took)
				w.Expect(m.Health.Check(Ready) == nil).To(Equal(c.ready), name)
				w.Expect(!n.unfit.Load()).To(Equal(c.leads), name)
				w.Expect(m.Backlogged()).To(Equal(write == m.Committing), name)
				write.End()
				time.Sleep(2 * time.Second)
				w.Expect(m.Health.Check(Ready)).To(Succeed(), name)
			}
			w.Expect(m.Stalls.Load()).To(BeEquivalentTo(2), name)
		})
	}
}

// With the WAL on another disk, nothing waits for a stalled flush until the write buffer is full.
func TestOverdueFlush(t *testing.T) {
	for _, peersFaster := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			w, n := NewWithT(t), &node{peersFaster: peersFaster}
			m := startMonitor(t, n)
			n.flush.Begin()
			time.Sleep(3 * time.Second)
			w.Expect(m.Health.Check(Ready)).To(Succeed())
			w.Expect(m.Backlogged()).To(BeTrue())
			time.Sleep(m.Config.RequestTimeout())
			w.Expect(m.Health.Reason(DiskStalled) != nil).To(Equal(peersFaster))
			n.flush.End()
			time.Sleep(2 * time.Second)
			w.Expect(m.Health.Check(Ready)).To(Succeed())
		})
	}
}

func TestWatchdogSparesAMemberThatServes(t *testing.T) {
	for _, peersFaster := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			w, n := NewWithT(t), &node{peersFaster: peersFaster}
			m := startMonitor(t, n)
			n.wal.Begin()
			time.Sleep(time.Minute)
			w.Expect(m.Probe(t.Context(), 30*time.Second) == nil).To(Equal(peersFaster))
			n.awaiting.Begin()
			time.Sleep(time.Minute)
			w.Expect(m.Probe(t.Context(), 30*time.Second)).To(MatchError(ContainSubstring("a WAL write has been blocked")))
			w.Expect(m.Backlogged()).To(BeTrue())
		})
	}
}
