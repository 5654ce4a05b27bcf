package check

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"quoin.dev/quoin/robustness/check/eventlog"
	"quoin.dev/quoin/robustness/greedy"
	"quoin.dev/quoin/robustness/history"
)

const overloadFile = "overload.json"

// Overload is the evidence of a run with memory limits or throttled disks. Like the server logs, it is a file in the run directory.
type Overload struct {
	Members []Limited
	Loads   []GreedyLoad
}

// Limited is a member with a memory limit. Kills is how often the kernel killed it for exceeding the limit.
type Limited struct {
	Member            string
	LimitBytes, Kills int64
}

// GreedyLoad is the result of a greedy fault on one member. At is when it stopped.
type GreedyLoad struct {
	Fault, Member string
	At            time.Duration
	greedy.Result
}

// Write saves the evidence in a run directory.
func (o *Overload) Write(dir string) error {
	data, err := json.MarshalIndent(o, "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, overloadFile), append(data, '\n'), 0o644)
}

// overload checks that no member ran out of memory, and that the polite clients were served.
func overload(_ context.Context, e *evidence, v *verdictBuilder) {
	if e.options.Dir == "" {
		return
	}
	var o Overload
	data, err := os.ReadFile(filepath.Join(e.options.Dir, overloadFile))
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	if err == nil {
		err = json.Unmarshal(data, &o)
	}
	if err != nil {
		v.report(history.Finding{Text: fmt.Sprintf("expected %s to be readable, found: %v", overloadFile, err)})
		return
	}
	for _, m := range o.Members {
		if m.Kills > 0 {
			v.report(history.Finding{At: e.firstExit(m.Member), Text: fmt.Sprintf("expected %s to stay within its memory limit of %d MiB, found that the kernel killed it",
				m.Member, m.LimitBytes>>20)})
		}
	}
	requests := 0
	for _, l := range o.Loads {
		l.checkPolite(v, "the polite client", l.Polite)
		l.checkPolite(v, "the polite client on a greedy client's connection", l.Shared)
		requests += l.Polite.Requests + l.Shared.Requests
	}
	v.Judged = fmt.Sprintf("%d members with a memory limit, and %d polite requests during %d greedy loads", len(o.Members), requests, len(o.Loads))
}

func (l GreedyLoad) checkPolite(v *verdictBuilder, client string, p greedy.Polite) {
	if p.Errors > 0 {
		v.report(history.Finding{At: l.At, Text: fmt.Sprintf("expected %s to serve %s during %s, found that %d of %d requests failed; the first: %s",
			l.Member, client, l.Fault, p.Errors, p.Requests, p.FirstError)})
	}
	if p.LostLease {
		v.report(history.Finding{At: l.At, Text: fmt.Sprintf("expected %s to keep its lease during %s on %s, found that it expired", client, l.Fault, l.Member)})
	}
}

// firstExit returns when a member first exited without being told to, or 0.
func (e *evidence) firstExit(member string) time.Duration {
	for _, p := range e.Processes {
		if p.Member == member && exitedOnItsOwn(p) {
			return p.Ended
		}
	}
	return 0
}

// byGreedyClients reports whether a change touches only the keys of package greedy, whose requests are not recorded.
func byGreedyClients(c *eventlog.Change) bool {
	for _, event := range c.Events {
		if !strings.HasPrefix(string(event.GetKv().GetKey()), greedy.Prefix) {
			return false
		}
	}
	return true
}
