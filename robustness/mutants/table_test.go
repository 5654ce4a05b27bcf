package mutants

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "regenerate the table in MUTANTS.md")

const (
	listFile   = "../MUTANTS.md"
	tableBegin = "| mutant |"
)

// TestTable checks that MUTANTS.md matches the headers of the patches.
func TestTable(t *testing.T) {
	text := read(t, listFile)
	intro, old, found := strings.Cut(text, tableBegin)
	if !found {
		t.Fatalf("%s has no line that begins with %q", listFile, tableBegin)
	}
	table := strings.TrimPrefix(render(all(t)), tableBegin)
	switch {
	case table == old:
	case *update:
		if err := os.WriteFile(listFile, []byte(intro+tableBegin+table), 0o644); err != nil {
			t.Fatal(err)
		}
	default:
		t.Errorf("%s is stale: run `go test ./robustness/mutants -run TestTable -update`", listFile)
	}
}

// render returns the table at the end of MUTANTS.md.
func render(mutants []Mutant) string {
	var b strings.Builder
	fmt.Fprintln(&b, tableBegin, "bug | scenario, seed | detected by | after | failing unit tests |")
	fmt.Fprintln(&b, "|---|---|---|---|---|---|")
	for _, m := range mutants {
		took := m.Took.String()
		if m.Simulated() {
			took = "-"
		}
		fmt.Fprintf(&b, "| `%s` | %s | `%s`, %d | `%s` | %s | %s |\n", m.Name, m.Breaks, m.Scenario, m.Seed, m.Check, took, m.UnitTests)
	}
	return b.String()
}
