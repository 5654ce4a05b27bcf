package aging

import (
	"bytes"
	"html/template"
	"os"
	"path/filepath"
)

// The files that WriteReport adds to a run's directory.
const PageFile, PlotFile = "report.html", "plot.svg"

var page = template.Must(template.New("").Parse(`<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width">
<title>Longevity: {{.Verdict.Status}}</title>
<style>
:root { color-scheme: light dark; font: 15px system-ui, sans-serif }
body { max-width: 920px; margin: 2em auto; padding: 0 1em }
svg { max-width: 100%; height: auto }
th, td { padding: .2em 1em .2em 0; text-align: left; vertical-align: top }
th { white-space: nowrap }
pre { white-space: pre-wrap }
.FAILED, .INCONCLUSIVE { color: light-dark(#b3261e, #ff8a80) }
</style>
<h1>Longevity: <span class="{{.Verdict.Status}}">{{.Verdict.Status}}</span></h1>
<p>{{.Record.Server}}, seed {{.Record.Seed}}</p>
{{.Plot}}
<h2>Checks</h2>
<table>
{{range .Verdict}}<tr class="{{.Status}}"><th scope="row">{{.Name}}<td>{{.Status}}<td>{{.Detail}}
{{end}}</table>
{{with .Record.Failures}}<h2>Failures</h2>{{range .}}<pre>{{.Elapsed}}: {{.Text}}</pre>{{end}}{{end}}
</html>
`))

// WriteReport writes a self-contained page, and its plot if the record has a sample.
func WriteReport(dir string, r Record, v Verdict) error {
	svg := ""
	if len(r.Samples) > 0 {
		svg = plot(r, v)
		if err := os.WriteFile(filepath.Join(dir, PlotFile), []byte(svg), 0o644); err != nil {
			return err
		}
	}
	var text bytes.Buffer
	if err := page.Execute(&text, object{"Record": r, "Verdict": v, "Plot": template.HTML(svg)}); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, PageFile), text.Bytes(), 0o644)
}
