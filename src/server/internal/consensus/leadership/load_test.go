package leadership

import (
	"runtime"
	"sync"
	"testing"
	"time"

	. "github.com/onsi/gomega"
)

func TestSaturated(t *testing.T) {
	for name, c := range map[string]struct {
		load Load
		peer int
		want bool
	}{
		"a flood of clients":               {load: Load{MilliCPU: 1900, CPUs: 2, Queues: true}, peer: 1500, want: true},
		"a flood on an overloaded host":    {load: Load{MilliCPU: 150, CPUs: 2, Queues: true}, peer: 50, want: true},
		"a quota that only a leader needs": {load: Load{MilliCPU: 250, CPUs: 2, Queues: true}, peer: 200, want: true},
		"a tenth of a CPU":                 {load: Load{MilliCPU: 100, CPUs: 2, Queues: true}, peer: 90},
		"one CPU of a large host":          {load: Load{MilliCPU: 1000, CPUs: 16, Queues: true}, peer: 900},
		"pauses beside idle peers":         {load: Load{MilliCPU: 20, CPUs: 2, Queues: true}},
		"much work without waiting":        {load: Load{MilliCPU: 4000, CPUs: 16}, peer: 500},
	} {
		NewWithT(t).Expect(c.load.saturated(2, c.peer)).To(Equal(c.want), name)
	}
	starved := Load{MilliCPU: 100, CPUs: 2, Queues: true}
	NewWithT(t).Expect(starved.saturated(4, 45)).To(BeFalse(), "a tenth of a CPU, spent on four followers")
}

func TestLoadGaugeSeesMoreWorkThanCPUs(t *testing.T) {
	var gauge LoadGauge
	gauge.Take()
	var working sync.WaitGroup
	for range 32 * runtime.GOMAXPROCS(0) {
		working.Go(func() {
			for range 16 { // the runtime times only some turns of each goroutine
				for begun := time.Now(); time.Since(begun) < queueDelay/8; {
				}
				runtime.Gosched()
			}
		})
	}
	working.Wait()
	load := gauge.Take()
	g := NewWithT(t)
	g.Expect(load.Queues).To(BeTrue())
	g.Expect(load.MilliCPU).To(BeNumerically(">", 0))
}
