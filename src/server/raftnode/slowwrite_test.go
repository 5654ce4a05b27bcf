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
			n := &Node{cfg: Config{ID: 1, TickInterval: 100 * time.Millisecond, Logger: zap.New(core)}}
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
