package main

import (
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
)

// deadCode fails if no program and no test can reach a function. Packages with callers outside the workspace are exempt.
func deadCode() error {
	exempt, err := usedFromOutside()
	if err != nil {
		return err
	}
	deadcode, err := toolIn("", "deadcode", append([]string{"-test", "-json", "-filter=^quoin.dev/"}, workspace...)...)
	if err != nil {
		return err
	}
	deadcode.Stderr = os.Stderr
	report, err := deadcode.Output()
	if err != nil {
		return fmt.Errorf("deadcode: %w", err)
	}
	return unreachable(report, exempt)
}

// unreachable returns an error that lists the functions in deadcode's report, except those of exempt packages and their examples.
func unreachable(report []byte, exempt []string) error {
	var packages []struct {
		Path  string
		Funcs []struct {
			Name     string
			Position struct {
				File string
				Line int
			}
		}
	}
	if err := json.Unmarshal(report, &packages); err != nil {
		return fmt.Errorf("deadcode: %w", err)
	}
	var dead []string
	for _, p := range packages {
		if slices.Contains(exempt, strings.TrimSuffix(p.Path, "_test")) {
			continue
		}
		for _, f := range p.Funcs {
			dead = append(dead, fmt.Sprintf("%s:%d: %s", f.Position.File, f.Position.Line, f.Name))
		}
	}
	if len(dead) > 0 {
		return fmt.Errorf("nothing calls these functions on this platform; delete them, or give them a build constraint:\n%s",
			strings.Join(dead, "\n"))
	}
	return nil
}

// usedFromOutside returns the packages that the manual offers for import, and those of the root module that e2e/interop imports.
func usedFromOutside() ([]string, error) {
	manual, err := os.ReadFile("docs/compatibility.md")
	if err != nil {
		return nil, err
	}
	imports, err := output("env", "GOWORK=off", "go", "-C", interopDir, "list", "-f", "{{.Imports}} {{.TestImports}} {{.XTestImports}}", "./...")
	if err != nil {
		return nil, err
	}
	documented := regexp.MustCompile(`quoin\.dev/[\w/]+`).FindAllString(string(manual), -1)
	return append(documented, regexp.MustCompile(`quoin\.dev/quoin/[\w/]+`).FindAllString(imports, -1)...), nil
}
