package top

import (
	"cmp"
	"io"
	"math"
	"slices"
	"strings"

	"github.com/olekukonko/tablewriter/pkg/twwidth"

	"quoin.dev/pkg/plain"
)

const (
	columnGap = "  "
	// keptWidth is the width to which text is shortened before any column is dropped, and minWidth the least that is left of it.
	keptWidth = 26
	minWidth  = 8
)

// line is a line of output. Its style is the parameter of an SGR escape sequence, or "".
type line struct{ text, style string }

const (
	bold     = "1"
	inverted = "7"
	alert    = "1;31"
)

// WriteText prints a report once. width is that of the terminal, or 0 for no limit.
func (r *Report) WriteText(w io.Writer, section Section, width int) error {
	var out strings.Builder
	plain.Fprintln(&out, r.Summary())
	for _, remark := range r.Remarks() {
		plain.Fprintln(&out, remark)
	}
	for _, t := range r.Tables(section) {
		out.WriteByte('\n')
		for _, l := range t.Head(len(t.Rows)).lines(cmp.Or(width, math.MaxInt)) {
			plain.Fprintln(&out, l.text)
		}
	}
	_, err := io.WriteString(w, out.String())
	return err
}

// lines lays a table out: it shortens long text, then drops optional columns, and then shortens text further.
func (t Table) lines(width int) []line {
	if len(t.Rows) == 0 {
		return []line{{t.grid()[0][0], inverted}, {t.Empty, ""}}
	}
	for {
		if _, fits := t.widths(width, keptWidth); fits {
			break
		}
		last := slices.MaxFunc(t.Columns, func(a, b Column) int { return cmp.Compare(a.optional, b.optional) })
		if last.optional == 0 {
			break
		}
		t = t.without(slices.Index(t.Columns, last))
	}
	widths, _ := t.widths(width, minWidth)
	var lines []line
	for i, cells := range t.grid() {
		for c, text := range cells {
			text = shorten(text, widths[c])
			padding := strings.Repeat(" ", widths[c]-twwidth.Width(text))
			if cells[c] = text + padding; t.Columns[c].Numeric {
				cells[c] = padding + text
			}
		}
		l := line{text: strings.TrimRight(strings.Join(cells, columnGap), " ")}
		if i == 0 {
			l.style = inverted
		} else if t.Rows[i-1].Alert {
			l.style = alert
		}
		lines = append(lines, l)
	}
	return lines
}

// grid returns the text of the header and of the rows.
func (t Table) grid() [][]string {
	var header []string
	for _, c := range t.Columns {
		title, detail, found := strings.Cut(c.Title, " (")
		if title = strings.ToUpper(title); found {
			title += " (" + detail
		}
		header = append(header, title)
	}
	grid := [][]string{header}
	for _, r := range t.Rows {
		cells := make([]string, len(r.Cells))
		for i, text := range r.Cells {
			cells[i] = cmp.Or(text, "-")
		}
		cells[0] = strings.Repeat("  ", r.Depth) + cells[0]
		grid = append(grid, cells)
	}
	return grid
}

// widths narrows the widest text columns, but not below least, until the table fits.
func (t Table) widths(width, least int) (widths []int, fits bool) {
	widths = make([]int, len(t.Columns))
	for _, cells := range t.grid() {
		for c, text := range cells {
			widths[c] = max(widths[c], twwidth.Width(text))
		}
	}
	total := len(columnGap) * (len(widths) - 1)
	for _, w := range widths {
		total += w
	}
	for ; total > width; total-- {
		widest := -1
		for c, w := range widths {
			if !t.Columns[c].Numeric && w > least && (widest < 0 || w >= widths[widest]) {
				widest = c
			}
		}
		if widest < 0 {
			return widths, false
		}
		widths[widest]--
	}
	return widths, true
}

// shorten removes the middle of a text that is too wide, since both ends of a key matter.
func shorten(text string, width int) string {
	if twwidth.Width(text) <= width {
		return text
	}
	start := clip(text, width/2)
	runes := []rune(text)
	from := len(runes)
	for from > 0 && twwidth.Width(start+"…"+string(runes[from-1:])) <= width {
		from--
	}
	return start + "…" + string(runes[from:])
}

// clip returns the longest start of text that fits.
func clip(text string, width int) string {
	used := 0
	for i, r := range text {
		if used += twwidth.Width(string(r)); used > width {
			return text[:i]
		}
	}
	return text
}

// wrap breaks a text into lines at spaces.
func wrap(text string, width int) (lines []string) {
	for word := range strings.FieldsSeq(text) {
		if n := len(lines) - 1; n >= 0 && twwidth.Width(lines[n]+" "+word) <= width {
			lines[n] += " " + word
		} else {
			lines = append(lines, word)
		}
	}
	return lines
}
