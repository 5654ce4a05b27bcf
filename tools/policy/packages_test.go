package policy

import (
	"errors"
	"go/build"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// root is the top of the repository, seen from this package.
const root = "../.."

// pkg is one of our packages.
type pkg = *build.Package

// listPackages returns every package of the workspace. It reads the directories, because `go list` would download all dependencies of
// the lab and the tools.
func listPackages(t *testing.T) []pkg {
	t.Helper()
	cmd := exec.Command("go", "list", "-m", "-f", "{{.Path}} {{.Dir}}")
	cmd.Dir = root
	modules, err := cmd.Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	var all []pkg
	for line := range strings.Lines(string(modules)) {
		path, dir, _ := strings.Cut(strings.TrimSpace(line), " ")
		all = append(all, packagesBelow(t, path, dir)...)
	}
	if len(all) < 20 {
		t.Fatalf("found %d packages: expected the whole workspace", len(all))
	}
	return all
}

// packagesBelow returns the packages that the pattern ./... matches in dir, whose import path is given.
func packagesBelow(t *testing.T, path, dir string) (found []pkg) {
	t.Helper()
	p, err := build.ImportDir(dir, 0)
	if err == nil {
		p.ImportPath = path
		found = append(found, p)
	} else if _, empty := errors.AsType[*build.NoGoError](err); !empty {
		t.Fatal(err)
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		name := e.Name()
		if !e.IsDir() || name == "testdata" || name[0] == '.' || name[0] == '_' {
			continue
		}
		if _, err := os.Stat(filepath.Join(dir, name, "go.mod")); err != nil {
			found = append(found, packagesBelow(t, path+"/"+name, filepath.Join(dir, name))...)
		}
	}
	return found
}

// matches reports whether a package path is covered by a name; `x/...` covers x and all below it.
func matches(name, path string) bool {
	if tree, ok := strings.CutSuffix(name, "/..."); ok {
		return path == tree || strings.HasPrefix(path, tree+"/")
	}
	return name == path
}

func anyMatches(names []string, path string) bool {
	for _, name := range names {
		if matches(name, path) {
			return true
		}
	}
	return false
}

// TestPackageDocs wants one sentence about every package that people read.
func TestPackageDocs(t *testing.T) {
	for _, p := range listPackages(t) {
		if p.Doc == "" && !generated(p.Dir) {
			t.Errorf("package %s has no package comment", p.ImportPath)
		}
	}
}

// generated reports whether all Go files of a directory are generated.
func generated(dir string) bool {
	files, _ := filepath.Glob(filepath.Join(dir, "*.go"))
	for _, f := range files {
		if !strings.HasSuffix(f, ".pb.go") {
			return false
		}
	}
	return true
}

// TestNoEtcdModules: what ships is independent of etcd; only raft and bbolt, engines in their own right, are shared.
func TestNoEtcdModules(t *testing.T) {
	for _, p := range listPackages(t) {
		for _, imported := range p.Imports {
			if strings.HasPrefix(imported, "go.etcd.io/etcd/") {
				t.Errorf("%s imports %s", p.ImportPath, imported)
			}
		}
	}
}
