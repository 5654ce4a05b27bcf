package report

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"quoin.dev/quoin/robustness/history"
	"quoin.dev/quoin/robustness/report/words"
)

// Command is the application that `quoin-lab exec` ran.
type Command struct {
	// Line is the command line, quoted for a shell.
	Line string `json:"line"`
	// Timeline merges the faults with the start and the end of the command's output.
	Timeline []Line `json:"timeline"`
	// Findings are what the command's traffic shows, with those that fail the run first.
	Findings []ClientFinding `json:"findings"`
	// Trials is set for the whole run of a service. The command's output is then in their reports.
	Trials []Trial `json:"trials,omitempty"`
}

// Trial is a [history.Trial]. Its report is in the directory Name.
type Trial struct {
	Name     string  `json:"name"`
	Fault    string  `json:"fault"`
	Target   string  `json:"target,omitempty"`
	Verdict  string  `json:"verdict"`
	Sentence string  `json:"message"`
	TookMS   float64 `json:"duration_ms"`
}

// ClientFinding is a [history.ClientFinding].
type ClientFinding struct {
	Name     string  `json:"name"`
	Fails    bool    `json:"fails"`
	Key      string  `json:"key,omitempty"`
	AtMS     float64 `json:"at_ms"`
	Fault    string  `json:"fault,omitempty"`
	Evidence string  `json:"evidence"`
	Doubt    string  `json:"doubt,omitempty"`
	Remedy   string  `json:"remedy"`
	Instance int     `json:"instance,omitempty"`
	// Trials names those that show the mistake. The other fields describe the first.
	Trials []string `json:"trials,omitempty"`
}

// String returns the finding as a paragraph.
func (f ClientFinding) String() string {
	level, source := "warning: ", f.Name
	if f.Fails {
		level = "FAILED: "
	}
	if f.Instance > 0 {
		source += fmt.Sprint(" of instance ", f.Instance)
	}
	if f.Fault != "" {
		source += ", after " + f.Fault
	}
	if len(f.Trials) > 1 {
		source += "; also in " + strings.Join(f.Trials[1:], ", ")
	}
	lines := []string{level + f.Evidence, f.Doubt, f.Remedy, "(" + source + ")"}
	return strings.Join(slices.DeleteFunc(lines, func(line string) bool { return line == "" }), "\n")
}

// Line is an entry of a command's timeline.
type Line struct {
	AtMS float64 `json:"at_ms"`
	// Source is lab, stdout or stderr.
	Source string `json:"source"`
	Text   string `json:"text"`
}

var terminalEscape = regexp.MustCompile(`\x1b\[[0-9;?]*[A-Za-z]`)

func newCommand(c *history.Command) *Command {
	if c == nil {
		return nil
	}
	command := &Command{Line: shellLine(c.Args), Timeline: []Line{}, Findings: []ClientFinding{}}
	for _, f := range c.Findings {
		command.Findings = append(command.Findings, ClientFinding{
			Name: clean(f.Name), Fails: f.Fails, Key: clean(f.Key), AtMS: ms(f.At), Fault: clean(f.Fault),
			Evidence: words.Text(oneLine(f.Evidence), textRunes), Doubt: clean(f.Doubt), Remedy: words.Text(oneLine(f.Remedy), textRunes),
			Instance: f.Instance, Trials: f.Trials,
		})
	}
	for _, t := range c.Trials {
		command.Trials = append(command.Trials, Trial{
			Name: local(t.Name), Fault: clean(t.Fault), Target: clean(t.Target), Verdict: clean(t.Verdict), Sentence: clean(t.Sentence), TookMS: ms(t.Took),
		})
	}
	for _, l := range c.Timeline {
		command.Timeline = append(command.Timeline, Line{ms(l.At), clean(l.Source), words.Text(terminalEscape.ReplaceAllString(l.Text, ""), lineRunes)})
	}
	return command
}

// Untested returns the checks of the faults that a command has not met, and for which no trial has a reason.
func (s Summary) Untested() []Check {
	return slices.DeleteFunc(slices.Clone(s.Checks[min(1, len(s.Checks)):]), func(c Check) bool {
		return c.Verdict != Skipped || slices.ContainsFunc(s.Command.Trials, func(t Trial) bool { return t.Fault == c.Name })
	})
}

// findingsOf returns the findings of a fault's trials as plain text.
func (c *Command) findingsOf(fault string) string {
	var b strings.Builder
	for _, f := range c.Findings {
		if slices.ContainsFunc(c.Trials, func(t Trial) bool { return t.Fault == fault && slices.Contains(f.Trials, t.Name) }) {
			fmt.Fprintln(&b, f)
		}
	}
	return b.String()
}

// text returns the timeline and the findings as plain text.
func (c *Command) text() string {
	var b strings.Builder
	for _, l := range c.Timeline {
		fmt.Fprintf(&b, "%8.3f s %-6s %s\n", l.AtMS/1000, l.Source, l.Text)
	}
	for _, f := range c.Findings {
		fmt.Fprintln(&b, f)
	}
	return b.String()
}

func shellLine(args []string) string {
	var line []string
	for _, arg := range args {
		line = append(line, quoted(arg))
	}
	return strings.Join(line, " ")
}

// clientLanes returns the rows of the requests, watches and leases.
func clientLanes(at scale, all []history.Lane) (lanes []lane) {
	for _, l := range all {
		row := lane{Name: clean(l.Name)}
		for _, s := range l.Spans {
			row.Spans = append(row.Spans, laneSpan{
				Left: at.percent(s.From), Width: at.percent(s.To - s.From), What: clean(s.State), Text: words.Text(oneLine(s.Detail), 60),
				Title: fmt.Sprintf("%s from %s to %s", clean(s.State), clock(s.From), clock(s.To)),
			})
		}
		lanes = append(lanes, row)
	}
	return lanes
}

// newCommandPage renders the page of a command, dropping the older half of the timeline until it fits in MaxPageBytes.
func newCommandPage(r *history.Record, s *Summary) ([]byte, error) {
	padded := *r
	padded.Duration += r.Duration / 6 // for the label of the last fault, which matters most
	p := struct {
		page
		Lines []Line
		Lanes []lane
	}{page{Summary: s, Style: style, Policy: policy(""), Timeline: newTimeline(&padded, s)}, s.Command.Timeline, nil}
	p.Lanes = clientLanes(scale{time.Duration(p.Timeline.Width) * time.Millisecond}, r.Command.Lanes)
	for ; ; p.Lines = p.Lines[(len(p.Lines)+1)/2:] {
		var b bytes.Buffer
		if err := templates.ExecuteTemplate(&b, "command.html", p); err != nil || b.Len() <= MaxPageBytes || len(p.Lines) == 0 {
			return b.Bytes(), err
		}
	}
}
