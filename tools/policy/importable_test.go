package policy

import (
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const (
	// importablePage has the table of the packages that are meant for import.
	importablePage = "docs/compatibility.md"
	// notForImport is in the package comment of every other public package.
	notForImport = "This package is part of quoin's implementation and is not meant for import by other programs."
)

// TestImportable checks that every public package is either listed in importablePage or says notForImport, and never both.
func TestImportable(t *testing.T) {
	listed := importable(t)
	public := slices.DeleteFunc(listPackages(t), func(p pkg) bool {
		return !anyMatches(library, p.ImportPath) || p.Name == "main" || strings.Contains(p.ImportPath+"/", "/internal/")
	})
	for _, p := range public {
		switch isListed, isMarked := anyMatches(listed, p.ImportPath), strings.Contains(packageComment(t, p), notForImport); {
		case isListed && isMarked:
			t.Errorf("%s lists %s: remove it there, or remove %q from its package comment", importablePage, p.ImportPath, notForImport)
		case !isListed && !isMarked:
			t.Errorf("%s does not list %s: add it there, or add %q to its package comment", importablePage, p.ImportPath, notForImport)
		}
	}
	for _, name := range listed {
		if !slices.ContainsFunc(public, func(p pkg) bool { return matches(name, p.ImportPath) }) {
			t.Errorf("%s lists %s, which is not a public package: remove it", importablePage, name)
		}
	}
}

// importable returns the import paths in the first column of the table.
func importable(t *testing.T) []string {
	t.Helper()
	page, err := os.ReadFile(filepath.Join(root, importablePage))
	if err != nil {
		t.Fatal(err)
	}
	cells := regexp.MustCompile(`(?m)^\|[^|]*`).FindAllString(string(page), -1)
	return regexp.MustCompile("quoin\\.dev/[^`]+").FindAllString(strings.Join(cells, ""), -1)
}

// packageComment returns the whole comment on one line. pkg.Doc has only its first sentence.
func packageComment(t *testing.T, p pkg) string {
	t.Helper()
	var words []string
	for _, name := range p.GoFiles {
		f, err := parser.ParseFile(token.NewFileSet(), filepath.Join(p.Dir, name), nil, parser.PackageClauseOnly|parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		words = append(words, strings.Fields(f.Doc.Text())...)
	}
	return strings.Join(words, " ")
}
