package raftnode

import (
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

func TestSlowWritesAreCountedAndLogged(t *testing.T) {
	for took, want := range map[time.Duration][2]int{150 * time.Millisecond: {0, 0}, 600 * time.Millisecond: {30, 2}, time.Second: {30, 30}} {
		synctest.Test(t, func(t *testing.T) {
			w := NewWithT(t)
			core, logs := observer.New(zap.WarnLevel)
			n := &appender{Node: &Node{cfg: Config{ID: 1, TickInterval: 100 * time.Millisecond, Logger: zap.New(core)}}}
			n.leader.Store(1)
			for range 30 {
				time.Sleep(took)
				n.logSlowWrite(took)
			}
			w.Expect([2]int{int(n.meter.SlowWrites.Load()), logs.Len()}).To(Equal(want), took.String())
			w.Expect(n.meter.LateTicks.Load()).To(Equal(n.meter.SlowWrites.Load()))
		})
	}
}

func TestSlowWritesOfAFollowerAreNoLateTicks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFollower(t)
		s.syncDelay.Store(int64(2 * tick))
		for i := range uint64(2) {
			s.replicate(10+i, 10, 1)
			s.sleep(slowWarningInterval)
		}
		s.w.Expect(s.Meter().SlowWrites.Load()).To(BeEquivalentTo(2))
		s.w.Expect(s.Meter().LateTicks.Load()).To(BeZero())
		s.w.Expect(s.logged("slow fdatasync")).To(Equal(2), "a whole interval lies between them")
	})
}
