package console

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"quoin.dev/ctl/internal/observe/monitor"
)

// A plot is a chart in the coordinates of its SVG, 0 to 100 on both axes.
type plot struct {
	Title, Top string
	Minutes    int
	Lines      []plotLine
}

type plotLine struct{ Name, Path, Latest string }

func newPlot(c monitor.Chart, now time.Time) plot {
	top, span := 1.0, time.Minute
	for _, s := range c.Series {
		for _, p := range s.Points {
			if p.Value > top { // false for NaN
				top = p.Value
			}
			span = min(max(span, now.Sub(p.Time).Truncate(time.Minute)+time.Minute), monitor.Window)
		}
	}
	unit := math.Pow10(int(math.Log10(top)))
	top = math.Ceil(top/unit) * unit
	out := plot{Title: c.Title, Top: quantity(top, c.Unit), Minutes: int(span.Minutes())}
	for _, s := range c.Series {
		var path strings.Builder
		last := math.NaN()
		for _, p := range s.Points {
			x, y := 100-100*float64(now.Sub(p.Time))/float64(span), 100-100*p.Value/top
			switch {
			case math.IsNaN(p.Value):
			case math.IsNaN(last):
				fmt.Fprintf(&path, "M%.1f %.1fh0", x, y) // a dot, if it stays alone
			default:
				fmt.Fprintf(&path, "L%.1f %.1f", x, y)
			}
			last = p.Value
		}
		out.Lines = append(out.Lines, plotLine{s.Name, path.String(), quantity(last, c.Unit)})
	}
	return out
}

func quantity(v float64, unit string) string {
	if !strings.HasPrefix(unit, "/") {
		unit = " " + unit
	}
	switch {
	case math.IsNaN(v):
		return "no data"
	case v < 10:
		return strconv.FormatFloat(math.Round(10*v)/10, 'f', -1, 64) + unit
	}
	return number(int64(math.Round(v))) + unit
}
