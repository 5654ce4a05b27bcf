// Package chart draws a bar chart that compares two servers, as SVG.
package chart

import (
	"errors"
	"fmt"
	"html"
	"strings"
)

// Chart has a pair of bars for each row. The second server's bars all have the same length, so that rows with different units share
// one scale.
type Chart struct {
	Servers [2]string
	Caption string
	Rows    []Row
}

// Row is one measurement, of which more is better.
type Row struct {
	Title, Detail string
	Values        [2]float64
	Labels        [2]string // the values as they are printed
}

func (r Row) ratio() float64 { return r.Values[0] / r.Values[1] }

// The chart has no background. These colors have a contrast of at least 3.5 to both white and GitHub's dark theme. A media query would
// follow the system's theme, which need not be the page's.
const (
	textColor   = "#737d88"
	accentColor = "#2f7fe0"
)

var barColors = [2]string{accentColor, "#7d8690"}

// The layout, in pixels.
const (
	width      = 720
	barsLeft   = 230
	longestBar = 370
	barHeight  = 15
	barPitch   = 18
	rowPitch   = 50
	rowsTop    = 34
	footer     = 20
)

// SVG returns the image.
func (c Chart) SVG() ([]byte, error) {
	if len(c.Rows) == 0 {
		return nil, errors.New("the chart has no rows")
	}
	largest := 1.0
	for _, r := range c.Rows {
		if !(r.Values[0] > 0 && r.Values[1] > 0) {
			return nil, fmt.Errorf("%s: both values must be positive", r.Title)
		}
		largest = max(largest, r.ratio())
	}
	var out canvas
	height := rowsTop + len(c.Rows)*rowPitch + footer
	fmt.Fprintf(&out, `<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" viewBox="0 0 %[1]d %[2]d" role="img"`, width, height)
	fmt.Fprintf(&out, " font-family=\"system-ui, Helvetica, Arial, sans-serif\" font-size=\"12\" fill=%q>\n", textColor)
	fmt.Fprintf(&out, "<title>%s</title>\n", html.EscapeString(c.Servers[0]+" compared with "+c.Servers[1]))
	for i, name := range c.Servers {
		x := barsLeft + i*110
		out.bar(x, 4, barHeight, barColors[i])
		out.text(x+barHeight+6, 16, `font-size="13"`, name)
	}
	for i, r := range c.Rows {
		out.row(rowsTop+i*rowPitch, longestBar/largest, r)
	}
	out.text(0, height-6, `font-size="11"`, c.Caption)
	out.WriteString("</svg>\n")
	return []byte(out.String()), nil
}

type canvas struct{ strings.Builder }

// row draws a row whose second bar is unit pixels long.
func (c *canvas) row(y int, unit float64, r Row) {
	c.text(0, y+13, `font-size="14" font-weight="600"`, r.Title)
	c.text(0, y+barPitch+12, `font-size="12"`, r.Detail)
	for i, length := range [2]int{int(unit * r.ratio()), int(unit)} {
		c.bar(barsLeft, y+i*barPitch, length, barColors[i])
		c.text(barsLeft+length+6, y+i*barPitch+12, `font-size="12"`, r.Labels[i])
	}
	c.text(width-2, y+22, `font-size="16" font-weight="600" text-anchor="end" fill="`+accentColor+`"`, fmt.Sprintf("%.1f×", r.ratio()))
}

func (c *canvas) bar(x, y, length int, color string) {
	fmt.Fprintf(c, "<rect x=\"%d\" y=\"%d\" width=\"%d\" height=\"%d\" rx=\"2\" fill=%q/>\n", x, y, length, barHeight, color)
}

func (c *canvas) text(x, y int, attributes, text string) {
	fmt.Fprintf(c, "<text x=\"%d\" y=\"%d\" %s>%s</text>\n", x, y, attributes, html.EscapeString(text))
}
