package policy

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// unlisted are messages that docs/errors.md leaves out, with the reason.
var unlisted = map[string]string{
	"etcdserver: no space":       "clients get it as mvcc: database space exceeded",
	"…":                          "an error of a request, which has an entry of its own, with what to do next",
	": …":                        "the end of such an error",
	"; authenticate with --user": "the end of such an error",
	"; logging in with a password needs a quorum; run `… status`": "the end of such an error",
	" (use --tls-server-name to verify against another name)":     "the end of such an error",
	"mvcc: the watch begins at a compacted revision":              "the lock and election services look again; nobody gets it",
}

// notOurs are messages in docs/errors.md that come from Go and its libraries.
var notOurs = []string{"tls: ", "x509: ", "remote error: tls: ", "context ", "… stepped down to follower", "… is starting a new election"}

// TestErrorPage holds docs/errors.md to the programs: it has an entry for each error of the API and each warning and error of the log,
// and none that is in no program.
func TestErrorPage(t *testing.T) {
	headings, entries := errorPage(t)
	texts := map[string]bool{} // all that the programs can say
	for _, p := range parsePrograms(t, "src") {
		for _, m := range slices.Concat(p.apiErrors(), p.warnings(t)) {
			if unlisted[m] == "" && !headings[m] && !entries[m] {
				t.Errorf("src/%s: docs/errors.md has no entry for `%s`", p.dir, m)
			}
		}
		p.constants(texts)
	}
	for entry := range entries {
		known := texts[entry] || slices.ContainsFunc(notOurs, func(prefix string) bool { return strings.HasPrefix(entry, prefix) })
		for text := range texts {
			known = known || covers(text, strings.TrimPrefix(entry, apiPrefix))
		}
		if !known {
			t.Errorf("docs/errors.md has an entry for `%s`, which no program says", entry)
		}
	}
}

// covers reports whether the constant parts of an entry are in a text, in their order.
func covers(text, entry string) bool {
	for part := range strings.SplitSeq(entry, anything) {
		_, rest, found := strings.Cut(text, strings.Trim(part, `"`))
		if !found {
			return false
		}
		text = rest
	}
	return true
}

// code matches a Markdown code span. One that contains backticks is delimited by two, and padded with a space if it ends in one.
var code = regexp.MustCompile("``(.+?) ?``|`([^`]+)`")

// errorPage returns the headings of docs/errors.md, some of which are messages, and the entries of its tables: the code in the first
// column where that has the title "message".
func errorPage(t *testing.T) (headings, entries map[string]bool) {
	t.Helper()
	page, err := os.ReadFile(filepath.Join(root, "docs", "errors.md"))
	if err != nil {
		t.Fatal(err)
	}
	headings, entries = map[string]bool{}, map[string]bool{}
	inTable := false
	for line := range strings.Lines(string(page)) {
		inTable = strings.HasPrefix(line, "| message |") || inTable && strings.HasPrefix(line, "|")
		if heading, ok := strings.CutPrefix(line, "## "); ok {
			headings[strings.TrimSpace(heading)] = true
		}
		if !inTable {
			continue
		}
		for _, span := range code.FindAllStringSubmatch(strings.Split(line, " | ")[0], -1) {
			entries[span[1]+span[2]] = true
		}
	}
	if len(entries) < 200 {
		t.Fatalf("docs/errors.md has %d entries: expected a table for each group of messages", len(entries))
	}
	return headings, entries
}
