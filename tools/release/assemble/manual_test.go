package assemble

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"
)

func TestRelink(t *testing.T) {
	shipped := []string{"README.md", "CHANGELOG.md", "docs/tls.md", "docs/a.png"}
	for _, c := range []struct{ name, page, dir, text, want string }{
		{name: "to the top", page: "docs/tls.md", dir: ".", text: "[a](../CHANGELOG.md#b)", want: "[a](CHANGELOG.md#b)"},
		{name: "from the top", page: "CHANGELOG.md", dir: ".", text: "[a](docs/tls.md)", want: "[a](tls.md)"},
		{name: "from outside", page: "README.md", dir: "doc", text: "![a](docs/a.png)", want: "![a](doc/a.png)"},
		{name: "not shipped", page: "docs/tls.md", dir: ".", text: "[a](../src/README.md#b)", want: "a (`src/README.md` in the source tree)"},
		{name: "same page", page: "docs/tls.md", dir: ".", text: "[a](#b)", want: "[a](#b)"},
		{name: "URL", page: "docs/tls.md", dir: ".", text: "[a](https://etcd.io/b)", want: "[a](https://etcd.io/b)"},
	} {
		if got := relink(c.page, c.text, shipped, c.dir); got != c.want {
			t.Errorf("%s: got %s, want %s", c.name, got, c.want)
		}
	}
}

func TestShippedManualHasNoBrokenLinks(t *testing.T) {
	stage := t.TempDir()
	if err := manual("../../..", stage); err != nil {
		t.Fatal(err)
	}
	pages, err := filepath.Glob(filepath.Join(stage, manualDir, "*.md"))
	if err != nil || len(pages) == 0 {
		t.Fatalf("found no pages: %v", err)
	}
	target := regexp.MustCompile(`\]\(([^):#]+)[#)]`)
	for _, page := range append(pages, filepath.Join(stage, "README.md")) {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, link := range target.FindAllStringSubmatch(string(text), -1) {
			if _, err := os.Stat(filepath.Join(filepath.Dir(page), link[1])); err != nil {
				t.Errorf("%s links to %s, which is not shipped", filepath.Base(page), link[1])
			}
		}
	}
}
