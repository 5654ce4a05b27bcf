package report

import (
	"bytes"
	"crypto/sha256"
	"embed"
	"encoding/base64"
	"fmt"
	"html/template"
	"net/url"
	"strings"

	"quoin.dev/quoin/robustness/history"
)

// MaxPageBytes bounds report.html.
const MaxPageBytes = 3 << 20

//go:embed page/*.html page/page.css page/page.js
var files embed.FS

var (
	templates = template.Must(template.New("").Funcs(template.FuncMap{
		"ms":   func(v float64) string { d, _ := fromMS(v, 0); return short(d) },
		"s":    func(v float64) string { d, _ := fromMS(v, 0); return clock(d) },
		"link": link, "sign": verdictSymbol, "hex": func(h uint32) string { return fmt.Sprintf("%08x", h) },
		"add": func(a, b int) int { return a + b },
	}).ParseFS(files, "page/*.html"))
	style  = template.CSS(mustRead("page/page.css"))
	script = template.JS(mustRead("page/page.js"))
)

// limits bounds how much of a run its page shows.
type limits struct {
	findings       int
	rows           int // operation and watch rows in total
	rowsPerFinding int
	logLines       int // for all members together
}

func (l limits) half() limits {
	return limits{max(l.findings/2, 1), l.rows / 2, max(l.rowsPerFinding/2, 1), l.logLines / 2}
}

// page is the template data of a run's page.
type page struct {
	*Summary
	Style  template.CSS
	Script template.JS
	// Policy keeps the page from loading anything and from running any script but its own, whatever the displayed values contain.
	Policy   string
	Timeline *timeline
	Shown    []findingView
	Logs     []memberLog
}

// newPage renders the page, halving the limits until it fits in MaxPageBytes.
func newPage(dir string, r *history.Record, s *Summary) ([]byte, error) {
	if s.Command != nil {
		return newCommandPage(r, s)
	}
	p := page{Summary: s, Style: style, Script: script, Policy: policy(string(script)), Timeline: newTimeline(r, s)}
	for l := (limits{findings: 100, rows: 2000, rowsPerFinding: 50, logLines: 1500}); ; l = l.half() {
		p.Shown, p.Logs = findingViews(r, s, l), readLogs(dir, r, l.logLines)
		var b bytes.Buffer
		if err := templates.ExecuteTemplate(&b, "page.html", p); err != nil {
			return nil, err
		}
		if b.Len() <= MaxPageBytes || l.rows == 0 && l.logLines == 0 {
			return b.Bytes(), nil
		}
	}
}

// policy returns a Content Security Policy that allows only the given script.
func policy(script string) string {
	sum := sha256.Sum256([]byte(script))
	return "default-src 'none'; style-src 'unsafe-inline'; script-src 'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) +
		"'; img-src data:; frame-src 'self' file:; base-uri 'none'; form-action 'none'"
}

// link returns a URL relative to the page. It escapes the path, so that no file name can turn it into another kind of URL.
func link(path string) string {
	parts := strings.Split(path, "/")
	for i, p := range parts {
		parts[i] = url.PathEscape(p)
	}
	return "./" + strings.Join(parts, "/")
}

// verdictSymbol returns the symbol that accompanies a verdict's color, for readers who cannot distinguish the colors.
func verdictSymbol(verdict string) string {
	switch verdict {
	case Passed:
		return "✓"
	case Failed:
		return "✗"
	}
	return "–"
}

func mustRead(name string) string {
	data, err := files.ReadFile(name)
	if err != nil {
		panic(err)
	}
	return string(data)
}
