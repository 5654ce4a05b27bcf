package proc

import (
	"errors"
	"time"
)

// Rise is how far the peak memory of a process was above an earlier level, in bytes.
type Rise struct {
	RSS  int64 // includes pages of mapped files, which the kernel can drop
	Anon int64 // heap and stacks
}

// MeasureRise runs fn and returns how far the memory of a process rose meanwhile. Linux records no peak of anonymous memory, so
// that is sampled at the given interval. It resets Memory.Peak.
func MeasureRise(pid int, interval time.Duration, fn func() error) (Rise, error) {
	if err := ResetPeak(pid); err != nil {
		return Rise{}, err
	}
	before, err := ReadMemory(pid)
	if err != nil {
		return Rise{}, err
	}
	done := make(chan error, 1)
	go func() { done <- fn() }()
	tick := time.NewTicker(interval)
	defer tick.Stop()
	var rise Rise
	var readErr error
	for running := true; running; {
		select {
		case err = <-done:
			running = false
		case <-tick.C:
		}
		var now Memory
		now, readErr = ReadMemory(pid) // once the process has exited, the last sample fails too
		rise = Rise{RSS: max(rise.RSS, now.Peak-before.RSS), Anon: max(rise.Anon, now.Anon-before.Anon)}
	}
	return rise, errors.Join(err, readErr)
}
