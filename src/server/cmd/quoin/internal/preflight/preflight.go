// Package preflight checks a member's settings and the resources they refer to, without starting or writing anything.
package preflight

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"text/tabwriter"
	"time"

	"quoin.dev/pkg/human"
	"quoin.dev/server/config"
	"quoin.dev/server/internal/limits/memlimit"
)

// Level is the severity of a finding.
type Level int

// A member starts despite a Warning. With a Problem, it fails to start or is unusable.
const (
	OK Level = iota
	Warning
	Problem
)

func (l Level) String() string { return [...]string{"ok", "warning", "problem"}[l] }

// Finding is the result of one check.
type Finding struct {
	Level   Level
	Subject string // the flag, file or host
	Text    string // what was found
	Next    string // suggested fix; may be empty
}

// timeout bounds the whole of Check, which waits only for DNS.
const timeout = 10 * time.Second

// report collects findings.
type report struct {
	cfg      *config.Config
	now      time.Time
	hasData  bool // the member has data already
	findings []Finding
}

func (r *report) add(l Level, subject, next, text string, args ...any) {
	r.findings = append(r.findings, Finding{l, subject, fmt.Sprintf(text, args...), next})
}

// Check examines the result of config.Parse, either the settings or the error. Its DNS lookups are bounded by ctx and by a timeout
// of ten seconds.
func Check(ctx context.Context, cfg *config.Config, err error) []Finding {
	r := &report{cfg: cfg, now: time.Now()}
	if err != nil {
		next := "see quoin --help"
		var conflict *config.ConflictError
		if errors.As(err, &conflict) {
			next = "unset the variable or remove the flag"
		}
		r.add(Problem, "settings", next, "%v", err)
		return r.findings
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	r.settings()
	r.memory(memlimit.Detect(cfg.Limits.MemoryBudgetBytes))
	r.directories()
	r.sockets(ctx)
	r.certificates()
	r.cluster(ctx)
	r.tokens()
	r.logFiles()
	return r.findings
}

func (r *report) settings() {
	from := "flags and environment variables"
	if r.cfg.ConfigFile != "" {
		from = r.cfg.ConfigFile
	}
	r.add(OK, "settings", "", "member %q, from %s", r.cfg.Name, from)
	r.warnings(slices.Concat(r.cfg.Warnings, r.cfg.Security.CipherWarnings()))
}

func (r *report) warnings(all []config.Warning) {
	for _, w := range all {
		text := w.Message
		for _, key := range slices.Sorted(maps.Keys(w.Fields)) {
			text += fmt.Sprintf(" [%s: %s]", key, w.Fields[key])
		}
		r.add(Warning, "settings", "", "%s", text)
	}
}

// memory warns about a budget that the kernel would not grant.
func (r *report) memory(l memlimit.Limit) {
	if l.ExceedsCgroup() {
		r.add(Warning, "memory-budget-bytes", "raise the limit or lower the budget",
			"the memory budget of %d MiB exceeds the cgroup memory limit of %d MiB", l.Bytes>>20, l.CgroupBytes>>20)
	}
}

// Report prints one line per finding and returns the exit code: 1 if there is a problem or the output cannot be written.
func Report(w io.Writer, findings []Finding) int {
	out := &human.ErrWriter{To: w}
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	counts := map[Level]int{}
	for _, f := range findings {
		counts[f.Level]++
		text := f.Text
		if f.Next != "" {
			text += "; " + f.Next
		}
		fmt.Fprintf(table, "%s\t%s\t%s\n", f.Level, f.Subject, text)
	}
	_ = table.Flush() // out records the error
	fmt.Fprintf(out, "%d ok, %d warnings, %d problems\n", counts[OK], counts[Warning], counts[Problem])
	if counts[Problem] > 0 || out.Err() != nil {
		return 1
	}
	return 0
}
