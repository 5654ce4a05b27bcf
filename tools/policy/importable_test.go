package policy

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// importablePage has the table of the packages that are meant for import.
const importablePage = "docs/compatibility.md"

// shared lists the packages that are public only because another module of this repository imports them.
var shared = []string{
	"quoin.dev/api", "quoin.dev/client/pages", "quoin.dev/pkg/...", "quoin.dev/storage/...",
	// The proxies import these.
	"quoin.dev/server/port/...", "quoin.dev/server/rpc/overload",
	// The simulator, the benchmarks and the generators of the manual import these, or what they return.
	"quoin.dev/server/member", "quoin.dev/server/rpc", "quoin.dev/server/metrics", "quoin.dev/server/errs", "quoin.dev/server/token",
	"quoin.dev/server/nettest", "quoin.dev/ctl/command", "quoin.dev/ctl/printer", "quoin.dev/utl/command", "quoin.dev/utl/restore",
	"quoin.dev/proxy/command", "quoin.dev/backup/command",
}

// TestImportable checks that no package becomes public by accident.
func TestImportable(t *testing.T) {
	listed := importable(t)
	public := slices.DeleteFunc(listPackages(t), func(p pkg) bool {
		return strings.HasPrefix(p.ImportPath, "quoin.dev/quoin") || len(p.GoFiles) == 0 || p.Name == "main" ||
			strings.Contains(p.ImportPath+"/", "/internal/")
	})
	for _, p := range public {
		if !anyMatches(listed, p.ImportPath) && !anyMatches(shared, p.ImportPath) {
			t.Errorf("%s is public: move it below internal, list it in %s, or add it to shared", p.ImportPath, importablePage)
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
