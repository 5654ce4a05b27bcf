package apptest

import (
	"cmp"
	"fmt"
	"syscall"
	"time"

	"quoin.dev/quoin/robustness/history"
	"quoin.dev/quoin/robustness/internal/relay"
	"quoin.dev/quoin/robustness/report"
)

const baselineAdvice = "Run it with --faults none, to check that it works without faults."

// verdict is the result of a run or a trial, as report names it, and its reason.
type verdict struct{ result, sentence string }

func passed(format string, args ...any) verdict {
	return verdict{report.Passed, fmt.Sprintf(format, args...)}
}

func failed(format string, args ...any) verdict {
	return verdict{report.Failed, fmt.Sprintf(format, args...)}
}

func inconclusive(format string, args ...any) verdict {
	return verdict{report.Inconclusive, fmt.Sprintf(format, args...)}
}

func unfinished(err error) verdict { return inconclusive("The run did not finish: %v", err) }

// addTo makes it the first verdict of a record. Unless it is a failure, all findings become warnings.
func (v verdict) addTo(r *history.Record) {
	check := history.Verdict{Check: "command", What: "The application recovers from the faults.", Took: r.Duration}
	switch v.result {
	case report.Failed:
		check.Judged, check.Findings = v.sentence, []history.Finding{{Text: v.sentence, At: r.Duration}}
	case report.Passed:
		check.Judged = v.sentence
	default:
		check.Skipped, r.Inconclusive = "the run is inconclusive", v.sentence
		for i := range r.Command.Findings {
			r.Command.Findings[i].Fails = false
		}
	}
	r.Verdicts = append(r.Verdicts, check)
}

// check returns the verdict on one fault: skipped for a reason, or passed if there is none.
func (k Kind) check(skipped string) history.Verdict {
	return history.Verdict{Check: k.Name, What: "The application must " + k.Demand + ".", Skipped: skipped}
}

// addUntested adds a verdict for each selected fault, so that the reports of all runs have the same ones.
func (t *Test) addUntested(r *history.Record, reason string) {
	for _, k := range t.Faults {
		r.Verdicts = append(r.Verdicts, k.check(reason))
	}
}

// exit is the end of one process of the command.
type exit struct {
	status      syscall.WaitStatus
	started, at time.Time
}

// String completes "the command".
func (e exit) String() string {
	if s := e.status; s.Signaled() {
		return fmt.Sprintf("was terminated by signal %d (%s)", s.Signal(), s.Signal())
	}
	return fmt.Sprint("exited with code ", e.status.ExitStatus())
}

// contact says how far a command has come in using the cluster.
type contact struct {
	requests int
	// served means that a request to etcd's API has succeeded.
	served bool
	// tlsAdvice is set after a failed handshake.
	tlsAdvice string
}

func (t *Test) contactWith(s *stage) contact {
	return contact{s.net.Traffic(relay.All).Requests, s.checker.Served(), tlsAdvice(t.TLS, s.net.HandshakeFailure())}
}

func (c contact) exitedEarly(e exit) verdict {
	return failed("The command %s before any fault reached a client. %s", e, cmp.Or(c.tlsAdvice, "Check that it works without faults."))
}

// unserved is the verdict on a command none of whose requests has succeeded.
func (c contact) unserved(subject string) verdict {
	if c.requests == 0 && c.tlsAdvice == "" {
		return inconclusive("%s, but sent no request to the cluster. Make it connect to $ETCD_ENDPOINTS, or pass its fixed port with --port.", subject)
	}
	return inconclusive("No request of the command has succeeded. %s", cmp.Or(c.tlsAdvice, "Check its output, and with --auth its credentials."))
}
