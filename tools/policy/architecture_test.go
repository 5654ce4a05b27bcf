package policy

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"
)

// mapPage has the layers, and lists the design pages.
const mapPage = "ARCHITECTURE.md"

func TestMapLinksToDesignPages(t *testing.T) {
	text := readMap(t)
	for _, page := range designPages(t) {
		if !strings.Contains(text, "]("+page+")") {
			t.Errorf("%s does not link to %s: add it to the table of design pages", mapPage, page)
		}
	}
}

func readMap(t *testing.T) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, mapPage))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// designPages returns the pages next to the code, relative to the root.
func designPages(t *testing.T) []string {
	t.Helper()
	return filesBelow(t, "src", ".md")
}

// filesBelow returns the files with an extension, except test data. All paths are relative to the root.
func filesBelow(t *testing.T, dir, extension string) []string {
	t.Helper()
	var names []string
	err := fs.WalkDir(os.DirFS(root), dir, func(name string, _ fs.DirEntry, err error) error {
		if path.Ext(name) == extension && !strings.Contains(name, "/testdata/") {
			names = append(names, name)
		}
		return err
	})
	if err != nil || len(names) == 0 {
		t.Fatalf("found %d %s files below %s: %v", len(names), extension, dir, err)
	}
	return names
}
