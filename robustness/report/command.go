package report

import (
	"bytes"
	"fmt"
	"regexp"
	"strings"

	"quoin.dev/quoin/robustness/history"
	"quoin.dev/quoin/robustness/report/words"
)

// Command is the application that `quoin-lab exec` ran.
type Command struct {
	// Line is the command line, quoted for a shell.
	Line string `json:"line"`
	// Timeline merges the faults with the start and the end of the command's output.
	Timeline []Line `json:"timeline"`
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
	command := &Command{Line: shellLine(c.Args), Timeline: []Line{}}
	for _, l := range c.Timeline {
		command.Timeline = append(command.Timeline, Line{ms(l.At), clean(l.Source), words.Text(terminalEscape.ReplaceAllString(l.Text, ""), lineRunes)})
	}
	return command
}

// text returns the timeline as plain text.
func (c *Command) text() string {
	var b strings.Builder
	for _, l := range c.Timeline {
		fmt.Fprintf(&b, "%8.3f s %-6s %s\n", l.AtMS/1000, l.Source, l.Text)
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

// newCommandPage renders the page of a command, dropping the older half of the timeline until it fits in MaxPageBytes.
func newCommandPage(r *history.Record, s *Summary) ([]byte, error) {
	padded := *r
	padded.Duration += r.Duration / 6 // for the label of the last fault, which matters most
	p := struct {
		page
		Lines []Line
	}{page{Summary: s, Style: style, Policy: policy(""), Timeline: newTimeline(&padded, s)}, s.Command.Timeline}
	for ; ; p.Lines = p.Lines[(len(p.Lines)+1)/2:] {
		var b bytes.Buffer
		if err := templates.ExecuteTemplate(&b, "command.html", p); err != nil || b.Len() <= MaxPageBytes || len(p.Lines) == 0 {
			return b.Bytes(), err
		}
	}
}
