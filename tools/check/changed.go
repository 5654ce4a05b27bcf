package main

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// moduleFiles matches the files that select dependencies. They affect every package.
var moduleFiles = regexp.MustCompile(`(^|/)go\.(mod|sum|work|work\.sum)$`)

// policyPackage reads the whole repository, so every change affects it.
const policyPackage = "quoin.dev/quoin/tools/policy"

// goPackage is a package of the workspace, as `go list` describes it. Dir is relative to the repository.
type goPackage struct {
	ImportPath, Dir                 string
	Deps, TestImports, XTestImports []string
}

// changedParts returns the parts that check how the working tree differs from a commit. It returns none if it does not differ.
func changedParts(since string) ([]part, error) {
	files, err := changedFiles(since)
	if err != nil || len(files) == 0 {
		return nil, err
	}
	packages, err := listPackages()
	if err != nil {
		return nil, err
	}
	changed, affected := affectedBy(files, packages)
	return []part{
		{name: "lint", description: "the linters and generated files, for what has changed", run: func(c *counts, _ level) error {
			return lintFiles(c, files, changed)
		}},
		{name: "unit", description: "the tests of the packages that the change affects", run: func(c *counts, _ level) error {
			for _, p := range changed {
				if !hasUnitTests(p, all) {
					c.skip(p, "it has changed, but is part of a slow suite; run `go test "+p+"`")
				}
			}
			if slices.ContainsFunc(affected, func(p string) bool { return !hasUnitTests(p, all) }) {
				c.printf("The change also affects slow suites, which are not built here. `go vet work` compiles them.\n")
			}
			if slices.ContainsFunc(files, inInterop) {
				c.skip(interopDir, "it has changed, but is a slow suite; run `go run ./tools/check interop`")
			}
			return unitTests(c, append(affected, policyPackage), quick)
		}},
	}, nil
}

func inInterop(file string) bool { return strings.HasPrefix(file, interopDir+"/") }

// changedFiles returns the files that were modified, added or deleted since a commit, including untracked ones.
func changedFiles(since string) ([]string, error) {
	tracked, err := gitFiles("diff", "--name-only", "--no-renames", since, "--")
	if err != nil {
		return nil, err
	}
	untracked, err := gitFiles("ls-files", "--others", "--exclude-standard")
	return append(tracked, untracked...), err
}

func listPackages() (packages []goPackage, err error) {
	root, err := os.Getwd()
	if err != nil {
		return nil, err
	}
	out, err := output("go", append([]string{"list", "-json=ImportPath,Dir,Deps,TestImports,XTestImports"}, workspace...)...)
	if err != nil {
		return nil, err
	}
	for d := json.NewDecoder(strings.NewReader(out)); d.More(); {
		var p goPackage
		if err := d.Decode(&p); err != nil {
			return nil, fmt.Errorf("go list: %w", err)
		}
		if p.Dir, err = filepath.Rel(root, p.Dir); err != nil {
			return nil, err
		}
		p.Dir = filepath.ToSlash(p.Dir)
		packages = append(packages, p)
	}
	return packages, nil
}

// affectedBy returns the packages that contain the files, and the packages whose tests are built from them. A file belongs to the nearest
// package above it, which may embed or read it.
func affectedBy(files []string, packages []goPackage) (changed, affected []string) {
	inDir, deps := map[string]string{}, map[string][]string{}
	for _, p := range packages {
		inDir[p.Dir], deps[p.ImportPath] = p.ImportPath, p.Deps
	}
	files = slices.DeleteFunc(slices.Clone(files), inInterop)
	// The keys are the changed packages. The value is false if only a package's tests have changed.
	affectsImporters := map[string]bool{}
	for _, file := range files {
		dir := path.Dir(file)
		for inDir[dir] == "" && dir != "." {
			dir = path.Dir(dir)
		}
		if p := inDir[dir]; p != "" && path.Base(file) != "BUILD.bazel" {
			testOnly := strings.HasSuffix(file, "_test.go") || strings.Contains(file, "/testdata/")
			affectsImporters[p] = affectsImporters[p] || !testOnly
		}
	}
	changed = slices.Sorted(maps.Keys(affectsImporters))
	isRebuilt := func(p string) bool {
		return affectsImporters[p] || slices.ContainsFunc(deps[p], func(dep string) bool { return affectsImporters[dep] })
	}
	everything := slices.ContainsFunc(files, moduleFiles.MatchString)
	for _, p := range packages {
		linked := slices.Concat([]string{p.ImportPath}, p.TestImports, p.XTestImports)
		if everything || slices.Contains(changed, p.ImportPath) || slices.ContainsFunc(linked, isRebuilt) {
			affected = append(affected, p.ImportPath)
		}
	}
	return changed, affected
}
