package health

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"go.uber.org/zap"

	"quoin.dev/pkg/meter"
	"quoin.dev/server/config"
	"quoin.dev/server/errs"
	"quoin.dev/server/internal/base"
)

type node struct {
	wal, awaiting, flush meter.StallWatch
	peersFaster          bool
	unfit                atomic.Bool
	stalledChecks        atomic.Int64
}

func (n *node) StalledFor(now time.Time) time.Duration      { return n.wal.For(now) }
func (n *node) AwaitingDiskFor(now time.Time) time.Duration { return n.awaiting.For(now) }
func (n *node) Outpaced(now time.Time) bool                 { return n.peersFaster && n.wal.For(now) >= time.Second }
func (n *node) Synced() uint64                              { return 0 }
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
		Config: config.Default(), Stopper: base.NewStopper(), Stalls: new(meter.Counter), Health: New(zap.NewNop()), Node: n,
		Applying: new(meter.StallWatch), Committing: new(meter.StallWatch), PeerKeepsUp: func(time.Time) bool { return n.peersFaster },
		FlushOverdueFor: n.flush.For, OnStalled: func() { n.stalledChecks.Add(1) }, Read: n.read,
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
			for _, write := range []*meter.StallWatch{&n.wal, m.Committing} {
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

// Each case runs operations of the given durations back to back, and lists when a finding starts (+) and ends (-).
func TestFindingsStartAndEndAtTheirThresholds(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		operation   string
		took        []time.Duration
		peersFaster bool
		want        string
		stalls      int
	}{
		"a slow WAL write":    {operation: "wal", took: []time.Duration{900 * ms}},
		"two stalled ones":    {operation: "wal", took: []time.Duration{1000 * ms, 1000 * ms}, stalls: 2},
		"a hung one":          {operation: "wal", took: []time.Duration{7000 * ms}, want: "7s+hung 7.1s-hung", stalls: 1},
		"a wait for the disk": {operation: "awaiting", took: []time.Duration{100 * ms}, want: "100ms+backlog 10.1s-backlog"},
		"a slow batch":        {operation: "applying", took: []time.Duration{500 * ms}, want: "500ms+backlog 10.5s-backlog"},
		"an overdue flush": {
			operation: "flush", took: []time.Duration{7000 * ms}, peersFaster: true, want: "1s+backlog 7s+stalled 8s-stalled 17s-backlog",
		},
		"a stalled commit and a slow one": {
			operation: "committing", took: []time.Duration{1000 * ms, 900 * ms}, peersFaster: true, stalls: 1,
			want: "100ms+backlog 1s+stalled 2s-stalled 11.9s-backlog",
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			w, n, begun := NewWithT(t), &node{peersFaster: c.peersFaster}, time.Now()
			m := startMonitor(t, n)
			var changes []string
			var held [3]bool
			stalledChecks := 0
			observe := func(d time.Duration) {
				for range d / m.Config.Raft.HeartbeatInterval {
					time.Sleep(m.Config.Raft.HeartbeatInterval)
					synctest.Wait()
					for i, holds := range []bool{m.Backlogged(), m.Health.Reason(DiskHung) != nil, m.Health.Reason(DiskStalled) != nil} {
						if holds != held[i] {
							sign, finding := map[bool]string{true: "+", false: "-"}[holds], []string{"backlog", "hung", "stalled"}[i]
							changes, held[i] = append(changes, fmt.Sprint(time.Since(begun), sign, finding)), holds
						}
					}
					if held[2] {
						stalledChecks++
					}
				}
			}
			operation := map[string]*meter.StallWatch{
				"wal": &n.wal, "awaiting": &n.awaiting, "flush": &n.flush, "applying": m.Applying, "committing": m.Committing,
			}[c.operation]
			for _, took := range c.took {
				operation.Begin()
				observe(took)
				operation.End()
			}
			observe(11 * time.Second)
			w.Expect(strings.Join(changes, " ")).To(Equal(c.want), name)
			w.Expect(m.Stalls.Load()).To(BeEquivalentTo(c.stalls), name)
			w.Expect(n.stalledChecks.Load()).To(BeEquivalentTo(stalledChecks), name)

			m.Stopper.Stop()
			m.Stopper.Wait()
			w.Expect(m.Health.Check(Ready)).To(MatchError(errs.ErrStopped), name)
		})
	}
}

func TestProbeFailsOnlyBeyondItsBound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, n := NewWithT(t), new(node)
		m := startMonitor(t, n)
		for what, operation := range map[string]*meter.StallWatch{"a WAL write": &n.wal, "applying a batch of entries": m.Applying} {
			operation.Begin()
			time.Sleep(time.Second)
			w.Expect(m.Probe(t.Context(), time.Second)).To(Succeed())
			w.Expect(m.Probe(t.Context(), time.Second-1)).To(MatchError("member: " + what + " has been blocked for 1s"))
			operation.End()
		}
	})
}
