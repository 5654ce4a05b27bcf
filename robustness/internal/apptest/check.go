package apptest

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"sync"

	"quoin.dev/quoin/robustness/history"
)

const (
	// checkName is that of the finding of Options.Check, and of its output.
	checkName     = "check"
	faultVariable = "QUOIN_LAB_FAULT"
	// The shell exits with these codes if it cannot run a command.
	notExecutable, notFound = 126, 127
)

// runCheck runs Options.Check after a fault, and returns a finding if it fails. An error means that it says nothing about the service.
func (t *Test) runCheck(s *service, fault history.Fault) ([]history.ClientFinding, error) {
	s.checking.Store(true)
	defer s.checking.Store(false)
	var output lastLine
	began := s.timeline.record("running the check")
	ctx, cancel := context.WithTimeout(s.running, t.Recovery)
	defer cancel()
	status, err := s.check(ctx, fault.Kind, &output)
	how := exit{status: status}.String()
	switch {
	case err != nil || s.running.Err() != nil:
		return nil, err
	case ctx.Err() != nil:
		how = fmt.Sprint("was still running after ", t.Recovery)
	case status == 0:
		return nil, nil
	case status.ExitStatus() == notExecutable || status.ExitStatus() == notFound:
		return nil, fmt.Errorf("the shell cannot run --check: it %s", how)
	}
	f := history.ClientFinding{Name: checkName, At: began, Fails: true, Evidence: "the check " + how + " on the healed cluster."}
	if line := output.String(); line != "" {
		f.Evidence += " Its last line was: " + line
	}
	if fault.Kind != "" {
		f.Fault = fmt.Sprintf("%s at %.1f s", fault.Kind, fault.Injected.Seconds())
	}
	return []history.ClientFinding{f}, nil
}

// lastLine keeps the end of the last line that is not empty. It is safe for concurrent use.
type lastLine struct {
	mu   sync.Mutex
	tail []byte
}

func (l *lastLine) Write(data []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.tail = append(l.tail, data[max(0, len(data)-maxLineBytes):]...)
	l.tail = l.tail[max(0, len(l.tail)-maxLineBytes):]
	return len(data), nil
}

func (l *lastLine) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	text := bytes.TrimSpace(l.tail)
	return strings.TrimSpace(string(text[bytes.LastIndexByte(text, '\n')+1:]))
}
