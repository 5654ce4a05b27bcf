package policy

import (
	"slices"
	"testing"
)

// TestSuitesShareOnlyInternal checks that the lab does not depend on e2e, and that what both share depends on neither. Tests count too.
func TestSuitesShareOnlyInternal(t *testing.T) {
	all := listPackages(t)
	for tree, forbidden := range map[string][]string{
		"quoin.dev/quoin/robustness/...": {"quoin.dev/quoin/e2e/..."},
		"quoin.dev/quoin/internal/...":   {"quoin.dev/quoin/e2e/...", "quoin.dev/quoin/robustness/..."},
	} {
		packages := slices.DeleteFunc(slices.Clone(all), func(p pkg) bool { return !matches(tree, p.ImportPath) })
		if len(packages) == 0 {
			t.Fatalf("no package matches %s", tree)
		}
		for _, p := range packages {
			for _, imported := range slices.Concat(p.Imports, p.TestImports, p.XTestImports) {
				if anyMatches(forbidden, imported) {
					t.Errorf("%s imports %s: move the shared code to internal", p.ImportPath, imported)
				}
			}
		}
	}
}
