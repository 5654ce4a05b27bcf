package manpage

import (
	"fmt"
	"regexp"
	"strings"
	"time"
)

// page is a man page written with the macros of man(7).
type page struct{ strings.Builder }

func newPage(name string, section int, version string, date time.Time) *page {
	p := new(page)
	fmt.Fprintf(p, ".TH %s %d %q %q\n", strings.ToUpper(name), section, date.UTC().Format(time.DateOnly), "quoin "+version)
	// Disable hyphenation and justification, because readers copy commands from the page.
	p.WriteString(".nh\n.ad l\n")
	return p
}

// roffEscaper escapes the characters that roff would interpret or replace. A hyphen, for example, would become a typographic one.
var roffEscaper = strings.NewReplacer(`\`, `\e`, "-", `\-`, "'", `\(aq`, "`", `\(ga`, "^", `\(ha`, "~", `\(ti`)

// escape escapes one line of text so that roff renders it literally.
func escape(text string) string {
	text = roffEscaper.Replace(text)
	if strings.HasPrefix(text, ".") {
		return `\&` + text
	}
	return text
}

func bold(text string) string { return `\fB` + escape(text) + `\fR` }

func (p *page) line(text string)    { p.WriteString(text + "\n") }
func (p *page) heading(text string) { p.line(".SH " + strings.ToUpper(escape(text))) }
func (p *page) sub(text string)     { p.line(".SS " + escape(text)) }

// text writes paragraphs that are separated by empty lines. Indented paragraphs are written verbatim.
func (p *page) text(text string) {
	for i, paragraph := range strings.Split(strings.Trim(text, "\n"), "\n\n") {
		if i > 0 {
			p.line(".PP")
		}
		if strings.HasPrefix(paragraph, " ") {
			p.verbatim(paragraph)
			continue
		}
		for line := range strings.SplitSeq(paragraph, "\n") {
			p.line(escape(strings.TrimSpace(line)))
		}
	}
}

// verbatim writes an indented block that roff does not reflow.
func (p *page) verbatim(text string) {
	p.line(".RS 4\n.nf")
	for line := range strings.SplitSeq(strings.Trim(text, "\n"), "\n") {
		p.line(escape(strings.TrimPrefix(line, "  ")))
	}
	p.line(".fi\n.RE")
}

// item writes a tagged paragraph. word must already be escaped and formatted.
func (p *page) item(word, text string) {
	p.line(".TP\n" + word)
	p.text(text)
}

var row = regexp.MustCompile(`^  (\S.*?) {2,}(\S.*)$`)

// rows writes lines of the form "  word    what it means".
func (p *page) rows(text string) {
	for line := range strings.SplitSeq(strings.Trim(text, "\n"), "\n") {
		if m := row.FindStringSubmatch(line); m != nil {
			p.item(bold(m[1]), m[2])
		} else {
			p.text(strings.TrimSpace(line))
		}
	}
}
