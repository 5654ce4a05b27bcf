package policy

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// mapPage lists the server's packages and the design pages.
const mapPage = "ARCHITECTURE.md"

var (
	// mapRow matches a row of the table of packages: subject, folder in src, packages in that folder.
	mapRow     = regexp.MustCompile("(?m)^\\|[^|\n]*\\| `(server[^`]*)` \\|(.*)\\|$")
	mapPackage = regexp.MustCompile("`([^`]+)`")
)

// TestServerMap checks that mapPage lists exactly the packages of the server.
func TestServerMap(t *testing.T) {
	var listed, existing []string
	for _, cells := range mapRow.FindAllStringSubmatch(readMap(t), -1) {
		for _, name := range mapPackage.FindAllStringSubmatch(cells[2], -1) {
			listed = append(listed, path.Join("src", cells[1], name[1]))
		}
	}
	for _, name := range filesBelow(t, "src/server", ".go") {
		if dir := path.Dir(name); !slices.Contains(existing, dir) {
			existing = append(existing, dir)
		}
	}
	for _, dir := range existing {
		if !slices.Contains(listed, dir) {
			t.Errorf("%s does not list %s: add it to the table of server packages", mapPage, dir)
		}
	}
	for _, dir := range listed {
		if !slices.Contains(existing, dir) {
			t.Errorf("%s lists %s, which is not a package: remove it", mapPage, dir)
		}
	}
}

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
