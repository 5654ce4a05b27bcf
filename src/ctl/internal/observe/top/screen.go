package top

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/olekukonko/tablewriter/pkg/twwidth"

	"quoin.dev/pkg/plain"
)

// Windows are the periods that the live views offer. The last one is the longest that a member keeps.
var Windows = []time.Duration{10 * time.Second, time.Minute, 5 * time.Minute, 15 * time.Minute}

// The escape sequences that switch a terminal to the alternate screen, without cursor and line wrapping, and back.
const (
	EnterScreen = "\x1b[?1049h\x1b[?25l\x1b[?7l"
	LeaveScreen = "\x1b[?7h\x1b[?25h\x1b[?1049l"
)

// Screen is the state of the live view in a terminal. It does no I/O.
type Screen struct {
	Section Section
	Order   Order
	Window  time.Duration
	// Limit bounds the rows of each table.
	Limit   int
	NoColor bool

	sample Sample
	err    error
	paused bool
	help   bool
}

// Update shows the result of a round, unless the screen is paused. After an error the previous sample stays.
func (s *Screen) Update(sample Sample, err error) {
	if s.paused {
		return
	}
	if s.err = err; err == nil {
		s.sample = sample
	}
}

var keyHelp = []string{
	"Tab, Left, Right  show the next or previous section",
	"1 to 7            overview, clients, prefixes, keys, methods, watchers, space",
	"s r b t m         sort by share, requests, bytes, time, memory",
	"w                 change the window: 10s, 1m, 5m, 15m",
	"Space             pause or resume",
	"q, Ctrl-C         quit",
	"",
	"SHARE   part of the total by the sort order; by default the largest of all",
	"TIME/S  time spent serving requests per second",
	"HELD    memory that open calls and watch streams hold now",
	"PEAK    the most memory that one request needed",
	"PORT    source port of a recent request; find its process with `ss -tnp`",
	"MOSTLY  a client's heaviest method and prefix, or a prefix's dominant key",
	"slow    the client reads watch events too slowly, or not at all",
}

// Press handles the bytes that the terminal sent, and reports whether to quit.
func (s *Screen) Press(input string) (quit bool) {
	for input != "" {
		key := nextKey(input)
		input = input[len(key):]
		showedHelp := s.help
		s.help = false
		switch key {
		case "q", "Q", "\x03", "\x04":
			return true
		case "?", "h":
			s.help = !showedHelp
		case "\t", "\x1b[C", "\x1bOC":
			s.Section = cycle(Sections, s.Section, 1)
		case "\x1b[Z", "\x1b[D", "\x1bOD":
			s.Section = cycle(Sections, s.Section, -1)
		case "w":
			s.Window, s.paused = cycle(Windows, s.Window, 1), false
		case " ", "p":
			s.paused = !s.paused
		}
		if i := slices.IndexFunc(Orders, func(o Order) bool { return string(o[:1]) == key }); i >= 0 {
			s.Order = Orders[i]
		}
		if i := int(key[0]) - '1'; i >= 0 && i < len(Sections) {
			s.Section = Sections[i]
		}
	}
	return false
}

// nextKey returns the first byte or escape sequence, so that the end of an unknown sequence is not taken for a key.
func nextKey(input string) string {
	if !strings.HasPrefix(input, "\x1b[") && !strings.HasPrefix(input, "\x1bO") {
		return input[:1]
	}
	end := strings.IndexFunc(input[2:], func(r rune) bool { return r >= '@' && r <= '~' })
	if end < 0 {
		return input
	}
	return input[:end+3]
}

func cycle[T comparable](list []T, current T, step int) T {
	return list[(slices.Index(list, current)+step+len(list))%len(list)]
}

// Frame returns the output that replaces the content of the terminal.
func (s *Screen) Frame(width, height int) string {
	lines := s.body(width, height-1)
	lines = append(lines, make([]line, max(height-1-len(lines), 0))...)
	lines = append(lines[:max(height-1, 0)], s.footer(width))
	var out strings.Builder
	for i, l := range lines {
		text := clip(plain.Line(l.text), width)
		if l.style == inverted {
			text += strings.Repeat(" ", max(width-twwidth.Width(text), 0))
		}
		if l.style == alert && s.NoColor {
			l.style = bold
		}
		// Erasing comes first, because after a full line it would erase the last character.
		fmt.Fprintf(&out, "\x1b[%d;1H\x1b[K\x1b[%sm%s\x1b[m", i+1, l.style, text)
	}
	return out.String()
}

func (s *Screen) footer(width int) line {
	text := fmt.Sprintf("q quit  ? help  Tab %s  w window %s  s/r/b/t/m sort by %s", s.Section, WindowName(s.Window), s.Order)
	if twwidth.Width(text) > width {
		text = fmt.Sprintf("q quit  ? help  %s by %s", s.Section, s.Order)
	}
	return line{text, bold}
}

func (s *Screen) body(width, height int) (lines []line) {
	if s.help {
		for _, text := range keyHelp {
			lines = append(lines, line{text: text})
		}
		return lines
	}
	r := NewReport(s.sample, s.Order, s.Limit)
	state := r.Time.Format(time.TimeOnly)
	if s.paused {
		state += " paused"
	}
	lines = []line{{state + "  " + r.Summary(), bold}}
	if s.err != nil {
		for _, text := range wrap("Not updated: "+sentence(s.err.Error()), width) {
			lines = append(lines, line{text, alert})
		}
	}
	for _, remark := range r.Remarks() {
		for _, text := range wrap(remark, width) {
			lines = append(lines, line{text: text})
		}
	}
	tables := r.Tables(s.Section)
	for i, n := range shareRows(tables, height-len(lines)) {
		if i > 0 {
			lines = append(lines, line{})
		}
		lines = append(lines, tables[i].Head(n).lines(width)...)
	}
	return lines
}

// shareRows divides a height between tables. The first one, the members, is complete. The others take rows in turns. A table for
// which not even one row is left is dropped, with those after it.
func shareRows(tables []Table, height int) []int {
	rows := []int{len(tables[0].Rows)}
	height -= 1 + rows[0]
	const least = 3 // a blank line, the header and a row
	for ; len(rows) < len(tables) && height >= least; height -= least {
		rows = append(rows, 1)
	}
	for grown := true; grown; {
		grown = false
		for i := range rows {
			if height > 0 && rows[i] < len(tables[i].Rows) {
				rows[i]++
				height, grown = height-1, true
			}
		}
	}
	return rows
}
