package main

import (
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
)

// slowLog has applied 100 entries, and stores some each second.
type slowLog struct {
	since              time.Time
	stored, eachSecond uint64
}

func (l slowLog) Stored() (applied, stored uint64) {
	return 100, min(100, l.stored+l.eachSecond*uint64(time.Since(l.since)/time.Second))
}

func TestStopStoresWhatIsAppliedOrFails(t *testing.T) {
	for name, c := range map[string]struct {
		log        slowLog
		stop, took time.Duration
		code       int
	}{
		"healthy":               {slowLog{stored: 100}, time.Second, time.Second, exitStopped},
		"only the flush is due": {slowLog{stored: 100}, time.Hour, stopTimeout, exitStopped},
		"slow disk":             {slowLog{eachSecond: 1}, time.Hour, 100 * time.Second, exitStopped},
		"frozen disk":           {slowLog{stored: 99}, time.Hour, stopTimeout + storeTimeout, exitFailed},
		"failed disk":           {slowLog{stored: 99}, time.Second, time.Second, exitFailed},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := &process{log: zap.NewNop(), manager: newServiceManager(zap.NewNop())}
			c.log.since = time.Now()
			code := p.shutDown(func() { time.Sleep(c.stop) }, func() time.Duration { return 0 }, c.log)
			if took := time.Since(c.log.since); code != c.code || took < c.took || took > c.took+2*storePoll {
				t.Errorf("%s: exit code %d after %v, want %d after %v", name, code, took, c.code, c.took)
			}
			time.Sleep(time.Hour)
		})
	}
}
