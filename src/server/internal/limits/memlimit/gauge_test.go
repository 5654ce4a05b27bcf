package memlimit

import (
	"testing"
	"testing/synctest"
	"time"
)

// process is a heap that only the gauge collects.
type process struct {
	*Gauge
	usedBytes, foundBytes int64
	cycles                uint64
}

func newProcess(usedBytes int64) *process {
	p := &process{Gauge: &Gauge{limit: Limit{Bytes: 100 * mib, Source: Unknown}}, usedBytes: usedBytes}
	p.read = func() (uint64, int64) { return p.cycles, p.foundBytes }
	p.collect = func() { p.cycles, p.foundBytes = p.cycles+1, p.usedBytes }
	p.collect()
	return p
}

// fill admits clients that are estimated at 1 MiB each, and returns their number.
func (p *process) fill(actualBytes int64) (n int) {
	for ; ; n++ {
		allowed := p.Allows(mib, Full)
		if synctest.Wait(); !allowed {
			return n
		}
		p.Add(mib)
		p.usedBytes += actualBytes
	}
}

func TestMeasurementCorrectsTheEstimates(t *testing.T) {
	for _, actual := range []int64{mib / 4, mib, mib * 6 / 5} {
		synctest.Test(t, func(t *testing.T) {
			p := newProcess(10 * mib)
			if p.fill(actual); p.usedBytes < 77*mib || p.usedBytes > 82*mib {
				t.Errorf("clients of %d bytes were refused with %d MiB in use", actual, p.usedBytes/mib)
			}
			if p.Add(-5 * mib); !p.Allows(mib, Full) {
				t.Error("released memory is not available")
			}
		})
	}
}

func TestOtherMemoryLimitsClientsOnlyWhileItIsUsed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newProcess(90 * mib)
		if n := p.fill(mib); n != 26 {
			t.Errorf("%d clients were admitted, want the floor", n)
		}
		p.usedBytes -= 80 * mib
		time.Sleep(staleAge)
		if n := p.fill(mib) + p.fill(mib); n < 40 {
			t.Errorf("%d more were admitted after the memory became garbage", n)
		}
	})
}

func TestEmbeddedMemberLeavesRoomForGarbage(t *testing.T) {
	g := &Gauge{limit: Limit{Bytes: 100 * mib}}
	if g.Update(10 * mib); g.FreeBytes(Full) != 30*mib {
		t.Errorf("%d bytes are free, want 30 MiB", g.FreeBytes(Full))
	}
}

func TestPendingHandshakesKeepRoomToGrow(t *testing.T) {
	p := newProcess(10 * mib)
	p.AddSockets(1024)
	if p.Update(0); p.FreeBytes(Full) != 14*mib {
		t.Errorf("%d bytes are free during the handshakes, want 14 MiB", p.FreeBytes(Full))
	}
	if p.AddEstablished(1024); p.FreeBytes(Full) != 46*mib {
		t.Errorf("%d bytes are free after them, want 46 MiB", p.FreeBytes(Full))
	}
}
