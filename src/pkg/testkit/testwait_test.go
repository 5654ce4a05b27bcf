package testkit

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

// recorder records a failure instead of ending the test.
type recorder struct {
	testing.TB
	failure string
}

func (r *recorder) Fatalf(format string, args ...any) { r.failure = fmt.Sprintf(format, args...) }

func TestReturnsSoonAfterTheConditionHolds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, delay := range []time.Duration{0, 30 * time.Millisecond, time.Second, timeout - time.Second} {
			start := time.Now()
			WaitFor(t, "the delay passes", func() bool { return time.Since(start) >= delay })
			if late := time.Since(start) - delay; late < 0 || late > min(delay/10, maxInterval) {
				t.Errorf("a wait for %s returned %s late", delay, late)
			}
		}
		WaitNoError(t, "nothing", func() error { return nil })
	})
}

func TestTimeoutNamesTheCondition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &recorder{TB: t}
		WaitFor(r, "a leader is elected", func() bool { return false })
		if want := "timed out after 1m0s: a leader is elected"; r.failure != want {
			t.Errorf("For failed with %q, want %q", r.failure, want)
		}
		WaitNoError(r, "a put succeeds", func() error { return errors.New("no leader") })
		if want := "timed out after 1m0s: a put succeeds: no leader"; r.failure != want {
			t.Errorf("NoError failed with %q, want %q", r.failure, want)
		}
	})
}
