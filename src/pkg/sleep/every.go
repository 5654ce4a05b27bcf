package sleep

import (
	"sync"
	"time"
)

// Every calls do in another goroutine at each interval, until stop is called. stop waits for a call in progress, and may be repeated.
func Every(interval time.Duration, do func()) (stop func()) {
	stopping := make(chan struct{})
	var running sync.WaitGroup
	running.Go(func() {
		tick := time.NewTicker(interval)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				do()
			case <-stopping:
				return
			}
		}
	})
	return sync.OnceFunc(func() {
		close(stopping)
		running.Wait()
	})
}
