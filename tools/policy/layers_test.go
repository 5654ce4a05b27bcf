package policy

import (
	"maps"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// moduleImports says what each shipped module may import of the others.
var moduleImports = map[string][]string{
	"api":     nil,
	"pkg":     nil,
	"client":  {"api/...", "pkg/..."},
	"storage": {"api/...", "pkg/..."},
	"ctl":     {"api/...", "pkg/...", "client/..."},
	"utl":     {"api/...", "pkg/...", "storage/..."},
	"backup":  {"api/...", "pkg/...", "client/...", "storage/..."},
	"server":  {"api/...", "pkg/...", "client/...", "storage/..."},
	"proxy":   {"api/...", "pkg/...", "client/...", "storage/...", "server/port/...", "server/rpc/overload"},
}

// testFixtures may also import the server, because they start members.
var testFixtures = []string{"proxy/internal/kit"}

// shippedImports returns the imports between the packages in src, without those of tests. The paths are below src.
func shippedImports(t *testing.T) map[string][]string {
	t.Helper()
	imports := map[string][]string{}
	for _, p := range listPackages(t) {
		from := strings.TrimPrefix(p.ImportPath, "quoin.dev/")
		if moduleOf(from) == "quoin" {
			continue
		}
		imports[from] = nil
		for _, imported := range p.Imports {
			if to, ours := strings.CutPrefix(imported, "quoin.dev/"); ours {
				imports[from] = append(imports[from], to)
			}
		}
	}
	return imports
}

func moduleOf(path string) string {
	module, _, _ := strings.Cut(path, "/")
	return module
}

func TestModulesImportOnlyWhatTheyMay(t *testing.T) {
	for from, all := range shippedImports(t) {
		allowed, known := moduleImports[moduleOf(from)]
		if !known {
			t.Fatalf("add the module of %s to moduleImports", from)
		}
		for _, to := range all {
			if moduleOf(to) != moduleOf(from) && !anyMatches(allowed, to) && !slices.Contains(testFixtures, from) {
				t.Errorf("%s imports %s, which moduleImports does not allow", from, to)
			}
		}
	}
}

var (
	// layerRow matches a row of the server's layers in mapPage: its number, and its folders.
	layerRow = regexp.MustCompile(`(?m)^\| (\d+) \| ([^|]+) \|`)
	codeSpan = regexp.MustCompile("`([^`]+)`")
)

// serverLayers returns the layer of each folder of the server.
func serverLayers(t *testing.T) map[string]int {
	t.Helper()
	layers := map[string]int{}
	for _, row := range layerRow.FindAllStringSubmatch(readMap(t), -1) {
		for _, folder := range codeSpan.FindAllStringSubmatch(row[2], -1) {
			layers["server/"+folder[1]], _ = strconv.Atoi(row[1]) // the pattern admits only digits
		}
	}
	return layers
}

func TestImportsOfTheServerPointDown(t *testing.T) {
	layers := serverLayers(t)
	unused := maps.Clone(layers)
	layerOf := func(pkg string) int {
		for folder := pkg; folder != "."; folder = path.Dir(folder) {
			if layer, listed := layers[folder]; listed {
				delete(unused, folder)
				return layer
			}
		}
		t.Fatalf("%s is in no layer of %s", pkg, mapPage)
		return 0
	}
	for from, all := range shippedImports(t) {
		if moduleOf(from) != "server" {
			continue
		}
		own := layerOf(from)
		for _, to := range all {
			if moduleOf(to) == "server" && layerOf(to) > own {
				t.Errorf("%s is in layer %d, but imports %s of layer %d", from, own, to, layerOf(to))
			}
		}
	}
	for folder := range unused {
		t.Errorf("%s lists %s, which has no package", mapPage, folder)
	}
}

// siblings returns the two folders with a common parent that contain a and b. ok is false if one of the packages contains the other.
func siblings(a, b string) (pair [2]string, ok bool) {
	x, y := strings.Split(a, "/"), strings.Split(b, "/")
	for i := range min(len(x), len(y)) {
		if x[i] != y[i] {
			return [2]string{path.Join(x[:i+1]...), path.Join(y[:i+1]...)}, true
		}
	}
	return pair, false
}

// A folder named internal only hides the folders in it, so those count as its siblings.
func TestNoTwoFoldersImportEachOther(t *testing.T) {
	visible := func(pkg string) string { return strings.ReplaceAll(pkg, "/internal/", "/") }
	examples := map[[2]string]string{}
	for from, all := range shippedImports(t) {
		for _, to := range all {
			if pair, ok := siblings(visible(from), visible(to)); ok {
				examples[pair] = from + " imports " + to
			}
		}
	}
	for pair, example := range examples {
		if back, mutual := examples[[2]string{pair[1], pair[0]}]; mutual && pair[0] < pair[1] {
			t.Errorf("%s and %s import each other: %s, and %s", pair[0], pair[1], example, back)
		}
	}
}
