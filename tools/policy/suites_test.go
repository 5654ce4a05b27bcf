package policy

import (
	"os/exec"
	"strings"
	"testing"
)

// TestSuitesShareOnlyInternal checks that the lab does not depend on e2e, and that what both share depends on neither. Tests count too.
func TestSuitesShareOnlyInternal(t *testing.T) {
	for tree, forbidden := range map[string][]string{
		"./robustness/...": {"quoin.dev/quoin/e2e/..."},
		"./internal/...":   {"quoin.dev/quoin/e2e/...", "quoin.dev/quoin/robustness/..."},
	} {
		cmd := exec.Command("go", "list", "-f", `{{.ImportPath}} {{join .Imports " "}} {{join .TestImports " "}} {{join .XTestImports " "}}`, tree)
		cmd.Dir = root
		out, err := cmd.Output()
		if err != nil || len(out) == 0 {
			t.Fatalf("go list %s printed %q: %v", tree, out, err)
		}
		for line := range strings.Lines(string(out)) {
			paths := strings.Fields(line)
			for _, imported := range paths[1:] {
				if anyMatches(forbidden, imported) {
					t.Errorf("%s imports %s: move the shared code to internal", paths[0], imported)
				}
			}
		}
	}
}
