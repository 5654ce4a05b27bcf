package sim

import (
	"math/rand/v2"
	"time"

	"quoin.dev/pkg/rare"
	"quoin.dev/quoin/robustness/sim/simruntime"
)

const day = 24 * time.Hour

var rareDays = rare.New("sim: a cluster ran its periodic tasks for days")

// periodicTasks have long timers. Each logs a message when it completes.
var periodicTasks = []struct {
	flags   []string
	message string
}{
	{[]string{"--scrub-interval=24h"}, "scrub found no damage"},
	{[]string{"--corrupt-check-time=12h"}, "finished the periodic corruption check"},
	{[]string{"--auto-compaction-mode=periodic", "--auto-compaction-retention=8h"}, "completed auto compaction"},
}

// passDays restarts the members with realistic intervals, and verifies that their periodic tasks still complete days later.
func (q *quiet) passDays() {
	if !q.allHealthy() || q.setup.QuotaMode {
		return
	}
	for _, task := range periodicTasks {
		q.setup.Flags = append(q.setup.Flags, task.flags...)
	}
	injectAll("restart", q.healthy, injection{})
	started := q.now()
	if !q.awaitServing(q.healthy) || !q.timeLapse(started, day+rand.N(2*day)) {
		return
	}
	logged := map[string]bool{}
	for _, m := range q.healthy {
		m.onLog = func(message string) { logged[message] = true }
	}
	for _, task := range periodicTasks {
		// A skip times out every connection, so a task that needs its peers may take several attempts.
		const limit = 7 * day
		for end := q.now() + limit; !logged[task.message] && q.timeLapse(started, day); {
			if q.now() > end {
				q.problem("expected a member to log %q within %v, found none", task.message, limit)
				return
			}
		}
	}
	rareDays.Reach()
}

// timeLapse alternates skips of hours with seconds in which the cluster must accept writes. Members poll several times a second,
// so running through a day would take a minute of CPU time. Each skip ends shortly before the members' uptime is a multiple of six
// hours. Their tickers then mostly fire after they have reconnected, while other timers are overdue.
func (q *quiet) timeLapse(started, d time.Duration) bool {
	const step = 6 * time.Hour
	margin := q.setup.stretch(2 * time.Second)
	for end := q.now() + d; q.now() < end; {
		simruntime.Patched.Skip(max(0, step-(q.now()-started)%step-rand.N(margin)))
		time.Sleep(time.Nanosecond) // the skip happens here
		for _, m := range q.healthy {
			m.pausedUntil = time.Now()
		}
		time.Sleep(2 * margin)
		if q.failed() || !q.write(q.healthy) {
			return false
		}
	}
	return true
}
