package check

import (
	"fmt"
	"strings"
	"time"

	"quoin.dev/quoin/robustness/history"
	"quoin.dev/quoin/robustness/report/words"
)

// at formats a time of the run.
func at(d time.Duration) string { return fmt.Sprintf("%.3f s", d.Seconds()) }

// describeOp identifies operation i in a finding.
func (e *evidence) describeOp(i int) string {
	if i < 0 {
		return "nobody"
	}
	op := &e.Operations[i]
	text := fmt.Sprintf("operation %d, %s of client %d at %s", i, words.Kind(op.Request), op.Client, op.Member)
	if op.User != "" {
		text += " as " + op.User
	}
	return fmt.Sprintf("%s, %s to %s", text, at(op.Call), at(op.Return))
}

// describeWatch identifies watch i in a finding.
func (e *evidence) describeWatch(i int) string {
	w := &e.Watches[i]
	return fmt.Sprintf("watch %d of client %d at %s", i, w.Client, w.Member)
}

// since describes t relative to the last preceding injection or healing of a fault.
func (e *evidence) since(t time.Duration) string {
	var last *history.Fault
	what, when := "", time.Duration(-1)
	for i := range e.Faults {
		f := &e.Faults[i]
		if f.Injected <= t && f.Injected > when {
			last, what, when = f, "began", f.Injected
		}
		if f.Healed > 0 && f.Healed <= t && f.Healed > when {
			last, what, when = f, "was healed", f.Healed
		}
	}
	if last == nil {
		return "before any fault"
	}
	return fmt.Sprintf("%s after %s on %s %s", at(t-when), last.Kind, strings.Join(last.Members, ", "), what)
}
