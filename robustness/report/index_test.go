package report_test

import (
	"strings"
	"testing"

	"golang.org/x/net/html"

	"quoin.dev/quoin/robustness/report"
	"quoin.dev/quoin/robustness/report/internal/sample"
)

func TestTheIndexLeadsToEveryRunAndShowsFailuresFirst(t *testing.T) {
	root := sample.WriteIndex(t)
	page := read(t, root, report.IndexName)
	checkNesting(t, page)
	var links []string
	elements(t, page, func(n *html.Node) {
		if n.Data == "a" {
			links = append(links, attribute(n, "href"))
		}
	})
	want := "./second-1/report.html ./a%20b-1/report.html ./third-1/report.html"
	if got := strings.Join(links[:3], " "); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	if !strings.Contains(string(page), "2 passed, 1 failed") {
		t.Error("the first sentence does not say how many failed")
	}
	if all := readSuites(t, root); len(all.Suites) != 3 || all.Tests != 7+7+3 || all.Failures != 2 {
		t.Errorf("%+v", all)
	}
}

func TestAnIndexOfNothingHasNotPassed(t *testing.T) {
	root := t.TempDir()
	if err := report.WriteIndex(root, nil); err != nil {
		t.Fatal(err)
	}
	if page := string(read(t, root, report.IndexName)); strings.Contains(page, "PASSED") {
		t.Error("nothing was run, and the page says PASSED")
	}
}
