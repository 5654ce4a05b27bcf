package aging

import (
	"cmp"
	"fmt"
	"html"
	"slices"
	"strings"
)

// The plot has no background. These colors are legible on light and dark pages.
const textColor, lineColor, failedColor = "#737d88", "#2f7fe0", "#e5484d"

// The layout, in pixels.
const (
	columns                 = 4
	panelWidth, panelHeight = 230, 120
	areaLeft, areaTop       = 36, 22
	areaWidth, areaHeight   = 176, 70
	captionHeight           = 44
)

type canvas struct{ strings.Builder }

// plot draws each figure over time, as SVG. Every axis starts at 0. The record must have a sample.
func plot(r Record, v Verdict) string {
	var c canvas
	all := append(slices.Clone(figures), reference)
	height := captionHeight + (len(all)+columns-1)/columns*panelHeight
	fmt.Fprintf(&c, `<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" viewBox="0 0 %[1]d %[2]d"`, columns*panelWidth, height)
	fmt.Fprintf(&c, ` role="img" font-family="system-ui, Helvetica, Arial, sans-serif" font-size="11" fill=%q>`, textColor)
	c.WriteString("\n<title>Resource use and latency over time</title>\n")
	c.text(0, 12, "", fmt.Sprintf("%s: %v.", r.Server, r.Samples[len(r.Samples)-1].Totals))
	c.text(0, 28, "", "The first nine figures are those of the member that never restarts. Percentages compare the shaded quarters.")
	for i, f := range all {
		fmt.Fprintf(&c, "<g transform=\"translate(%d %d)\">\n", i%columns*panelWidth, captionHeight+i/columns*panelHeight)
		c.panel(f, r.Samples, v.Of(f.name).Status)
		c.WriteString("</g>\n")
	}
	return c.String() + "</svg>\n"
}

func (c *canvas) panel(f figure, samples []Sample, status Status) {
	const bottom, right, end = areaTop + areaHeight, areaLeft + areaWidth, `text-anchor="end"`
	values, duration := f.values(samples), max(1, samples[len(samples)-1].Elapsed)
	top := cmp.Or(slices.Max(values), 1)
	x := func(s Sample) float64 { return areaLeft + areaWidth*float64(s.Elapsed)/float64(duration) }
	color, note := lineColor, ""
	if status == Failed {
		color, note = failedColor, " grows"
	}
	c.text(0, 12, `font-weight="600"`, strings.TrimSuffix(f.name+", "+f.unit, ", "))
	c.text(areaLeft-4, areaTop+6, end, number(top))
	c.text(areaLeft-4, bottom, end, "0")
	c.text(right, bottom+13, end, fmt.Sprintf("%.0f min", duration.Minutes()))
	if len(samples) >= MinSamples && slices.Max(values) > 0 {
		second, last := quarters(samples)
		for _, q := range [][]Sample{second, last} {
			fmt.Fprintf(c, `<rect x="%.1f" y="%d" width="%.1f" height="%d" opacity=".12"/>`, x(q[0]), areaTop, x(q[len(q)-1])-x(q[0]), areaHeight)
		}
		c.text(areaLeft, bottom+13, `font-weight="600" fill="`+color+`"`, trendOf(values).change()+note)
	}
	fmt.Fprintf(c, `<path d="M%d %dV%dH%d" fill="none" stroke=%q/>`, areaLeft, areaTop, bottom, right, textColor)
	fmt.Fprintf(c, `<polyline fill="none" stroke=%q stroke-linejoin="round" points="`, color)
	for i, s := range samples {
		fmt.Fprintf(c, "%.1f,%.1f ", x(s), bottom-areaHeight*values[i]/top)
	}
	c.WriteString("\"/>\n")
}

func (c *canvas) text(x, y int, attributes, text string) {
	fmt.Fprintf(c, "<text x=\"%d\" y=\"%d\" %s>%s</text>\n", x, y, attributes, html.EscapeString(text))
}
