package apptest

import (
	"slices"
	"strings"
	"time"

	"quoin.dev/pkg/sleep"
	"quoin.dev/quoin/robustness/history"
)

// quietTime is how long nothing must be left to recover before a trial passes.
const quietTime = 5 * time.Second

// awaitRecovery reports whether the routine runs again, before the service has failed for certain or t.Recovery has passed. It watches for
// at least half as long as it has learned, since a service may resume only briefly.
func (t *Test) awaitRecovery(s *service, healed time.Time) bool {
	var announced string
	for quiet, limit := healed, max(t.Recovery, t.Learn)+quietTime; time.Since(healed) < limit && !s.checker.Overdue(t.Recovery); {
		// A warning is not worth the full wait.
		open := slices.DeleteFunc(s.checker.Unrecovered(), func(f history.ClientFinding) bool {
			return !f.Fails && min(time.Since(healed), time.Since(s.timeline.started)-f.At) > t.Recovery/2
		})
		for _, f := range open { // A long lease may expire late, and its holder still needs the time to react.
			limit = max(limit, min(s.timeline.started.Add(f.At).Sub(healed)+t.Recovery*2/3, 2*t.Recovery))
		}
		undecided := s.checker.Undecided() != ""
		if undecided {
			limit = max(limit, min(time.Since(healed)+2*quietTime, 2*t.Recovery))
		}
		if len(open) > 0 || undecided || s.checker.Idle() || s.unstable(healed) != nil {
			quiet = time.Now()
		}
		lasting := slices.DeleteFunc(open, func(f history.ClientFinding) bool { return time.Since(s.timeline.started)-f.At < quietTime })
		if text := describeOpen(lasting); text != "" && text != announced && time.Since(healed) >= quietTime {
			announced = text
			s.timeline.note("waiting up to %s for a recovery from %s", (limit - quietTime - time.Since(healed)).Round(time.Second).Abs(), text)
		}
		if time.Since(quiet) >= quietTime && time.Since(healed) >= t.Learn/2 || sleep.For(s.running, checkInterval) != nil {
			return true
		}
	}
	return false
}

// describeOpen lists the findings that would fail a trial.
func describeOpen(findings []history.ClientFinding) string {
	var list []string
	for _, f := range findings {
		if f.Fails {
			list = append(list, strings.TrimSpace(f.Name+" "+f.Key))
		}
	}
	return strings.Join(list, ", ")
}
