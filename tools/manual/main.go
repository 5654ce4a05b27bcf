// Command manual generates the reference tables in docs from the programs. The text around them is written by hand. Run it from the top
// of the repository:
//
//	go run ./tools/manual          # rewrite the tables
//	go run ./tools/manual -check   # fail if one of them is out of date
package main

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"regexp"
	"slices"
)

// tables generate the text between "<!-- table NAME -->" and "<!-- end -->", by NAME.
type tables map[string]func() (string, error)

var pages = map[string]tables{
	"docs/settings.md":  {"settings": settings, "gates": gates, "nested keys": nestedKeys},
	"docs/quoinctl.md":  {"commands": commands, "global flags": globalFlags},
	"docs/incidents.md": {"conditions": conditions},
	"docs/proxy.md":     {"gateway": proxyFlags("gateway"), "grpc-proxy": proxyFlags("grpc-proxy")},
	"docs/proxy-v2.md":  {"v2": proxyFlags("v2")},
	"docs/metrics.md": {
		"server": func() (string, error) { return metrics("src/server/metrics", "", "quoin_") },
		"backup": func() (string, error) { return metrics("src/backup/internal/agent", "quoin_backup_", "") },
	},
}

func conditions() (string, error) {
	cmd := exec.Command("go", "run", "./src/server/internal/base/health/manual")
	cmd.Stderr = os.Stderr
	table, err := cmd.Output()
	return string(table), err
}

var place = regexp.MustCompile(`(?s)(<!-- table ([a-z0-9 -]+) -->\n).*?(<!-- end -->)`)

func main() {
	check := flag.Bool("check", false, "exit with code 1 if a table is out of date, instead of rewriting it")
	flag.Parse()
	for _, page := range slices.Sorted(maps.Keys(pages)) {
		if err := update(page, *check); err != nil {
			fmt.Fprintln(os.Stderr, "manual:", err)
			os.Exit(1)
		}
	}
}

func update(page string, check bool) error {
	old, err := os.ReadFile(page)
	if err != nil {
		return err
	}
	fresh, err := pages[page].fill(string(old))
	if err != nil {
		return fmt.Errorf("%s: %w", page, err)
	}
	if fresh == string(old) {
		return nil
	}
	if check {
		return fmt.Errorf("%s is out of date; run `go run ./tools/manual`", page)
	}
	return os.WriteFile(page, []byte(fresh), 0o644)
}

// fill puts every table into its place.
func (t tables) fill(text string) (string, error) {
	missing := map[string]string{}
	for name, generate := range t {
		table, err := generate()
		if err != nil {
			return "", fmt.Errorf("table %s: %w", name, err)
		}
		missing[name] = table
	}
	text = place.ReplaceAllStringFunc(text, func(old string) string {
		m := place.FindStringSubmatch(old)
		table, ok := missing[m[2]]
		if !ok {
			return old
		}
		delete(missing, m[2])
		return m[1] + "\n" + table + "\n" + m[3]
	})
	for name := range missing {
		return "", fmt.Errorf("the marker <!-- table %s --> is missing", name)
	}
	return text, nil
}
