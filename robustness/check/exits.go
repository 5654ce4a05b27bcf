package check

import (
	"fmt"
	"slices"
	"syscall"
	"time"

	"quoin.dev/quoin/robustness/history"
)

// exitGracePeriod is how long after a fault is healed it can still explain an exit.
const exitGracePeriod = time.Second

// exitMessage is the line that a member logs before it exits on its own.
type exitMessage struct {
	member, text string
	line         int
	offset       int64 // in the member's log file
	when         time.Duration
}

// checkExits reports processes that exited on their own, and processes that did not exit when told to. A kill at about the same time does
// not excuse an exit: the server log and the exit code show whether the signal caused it.
func (e *evidence) checkExits(v *verdictBuilder, messages []exitMessage) {
	last := map[int]exitMessage{} // by process index
	for _, f := range messages {
		if i := e.processOf(f); i >= 0 {
			last[i] = f
		} else if !e.exitExplained(history.Process{Member: f.member, Ended: f.when}) { // the record does not have the process
			v.report(history.Finding{At: f.when, Text: fmt.Sprintf("expected %s to keep running, found in line %d of its log: %s", f.member, f.line, f.text)})
		}
	}
	for i, p := range e.Processes {
		f, logged := last[i]
		if logged && p.Ended == 0 {
			p.Ended = f.when
		}
		switch {
		case (logged || exitedOnItsOwn(p)) && !e.exitExplained(p) && !e.stoppedDuringStartup(i):
			text := fmt.Sprintf("expected %s to run until it was stopped; found that it exited at %s, %s, %s", p.Member, at(p.Ended), e.since(p.Ended), exitCode(p))
			if logged {
				text += fmt.Sprintf(", and logged in line %d: %s", f.line, f.text)
			}
			v.report(history.Finding{At: p.Ended, Text: text})
		case p.Ended == 0 && (p.Stopped || p.Killed):
			v.report(history.Finding{At: e.Duration, Text: fmt.Sprintf("expected %s to exit when it was stopped, found it still running after the run", p.Member)})
		}
	}
}

// processOf returns the index of the process that logged f, or -1 if the record does not have it.
func (e *evidence) processOf(f exitMessage) int {
	for i, p := range slices.Backward(e.Processes) {
		if p.Member == f.member && p.LogFrom <= f.offset {
			return i
		}
	}
	return -1
}

// exitedOnItsOwn reports whether a process exited for a reason other than the signals that the lab sent it.
func exitedOnItsOwn(p history.Process) bool {
	switch {
	case p.Ended == 0,
		p.Killed && terminatedBy(p, syscall.SIGKILL),
		p.Stopped && (p.ExitCode == 0 || terminatedBy(p, syscall.SIGTERM)):
		return false
	}
	return true
}

// stoppedDuringStartup reports whether process i received SIGTERM before it had installed its signal handler or logged anything. The signal
// does not terminate the first process of a container, so the Go runtime exits with code 2 instead.
func (e *evidence) stoppedDuringStartup(i int) bool {
	const byRuntime = 2
	p := e.Processes[i]
	if !p.Stopped || p.ExitCode != byRuntime || i+1 == len(e.Processes) {
		return false
	}
	next := e.Processes[i+1]
	return next.Member == p.Member && next.LogFrom == p.LogFrom
}

// terminatedBy reports whether the exit code of p is consistent with signal s. A container reports 128 plus the signal number, and a plain
// process reports -1 for any signal.
func terminatedBy(p history.Process, s syscall.Signal) bool {
	return p.ExitCode == -1 || p.ExitCode == 128+int(s)
}

func exitCode(p history.Process) string {
	switch {
	case p.ExitCode == -1 && p.Killed:
		return "because it was killed"
	case p.ExitCode == -1:
		return "on a signal that the lab did not send"
	}
	return fmt.Sprintf("with exit code %d", p.ExitCode)
}

// exitExplained reports whether a fault allows p to exit on its own. The process must have been running when the fault was injected, so a
// restarted one has to keep running. Exit code 0 is exempt from that rule: a member that a fault adds starts later, and exits cleanly when
// it is removed.
func (e *evidence) exitExplained(p history.Process) bool {
	for i := range e.Faults {
		f := &e.Faults[i]
		targeted := slices.Contains(e.options.MayExit, f.Kind) && slices.Contains(f.Members, p.Member)
		active := faultStart(f) <= p.Ended && (f.Healed == 0 || p.Ended <= f.Healed+exitGracePeriod)
		if targeted && active && (p.Started <= f.Injected || p.ExitCode == 0) {
			return true
		}
	}
	return false
}

// faultStart returns the earliest time at which a fault can have an effect.
func faultStart(f *history.Fault) time.Duration {
	if f.Began == 0 {
		return f.Injected
	}
	return f.Began
}
