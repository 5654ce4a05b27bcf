package mutants

import (
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"quoin.dev/quoin/internal/build"
)

// listedPackage is the output of `go list` for one package.
type listedPackage struct {
	Dir, ImportPath, Export string
	GoFiles                 []string
}

// TestEveryMutantCompiles checks that every patch applies, changes each file that it names, and leaves a package that compiles. It only
// type-checks the package against the export data of its imports, which catches most compile errors.
func TestEveryMutantCompiles(t *testing.T) {
	mutants := all(t)
	root, err := build.Root()
	if err != nil {
		t.Fatal(err)
	}
	byDir, byPath := compiled(t, root, mutants)
	fset := token.NewFileSet()
	imports := importer.ForCompiler(fset, "gc", func(p string) (io.ReadCloser, error) {
		if byPath[p].Export == "" {
			return nil, fmt.Errorf("package %s is not compiled", p)
		}
		return os.Open(byPath[p].Export)
	})
	for _, m := range mutants {
		t.Run(m.Name, func(t *testing.T) {
			replaced := replacements(t, m, t.TempDir(), nil)
			dirs := map[string]bool{}
			for original, copied := range replaced {
				dirs[filepath.Dir(original)] = true
				if read(t, original) == read(t, copied) {
					t.Errorf("%s is as before", original)
				}
			}
			for dir := range dirs {
				if err := typeCheck(fset, imports, byDir[dir], replaced); err != nil {
					t.Error(err)
				}
			}
		})
	}
}

// compiled builds and lists the packages that the mutants patch, and all their dependencies.
func compiled(t *testing.T, root string, mutants []Mutant) (byDir, byPath map[string]listedPackage) {
	t.Helper()
	args := []string{"list", "-export", "-deps", "-json=Dir,ImportPath,Export,GoFiles"}
	for _, m := range mutants {
		for _, file := range m.Files() {
			args = append(args, "./"+path.Dir(file))
		}
	}
	cmd := exec.Command("go", args...)
	cmd.Dir, cmd.Stderr = root, os.Stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}
	byDir, byPath = map[string]listedPackage{}, map[string]listedPackage{}
	for d := json.NewDecoder(strings.NewReader(string(out))); ; {
		var p listedPackage
		if err := d.Decode(&p); errors.Is(err, io.EOF) {
			return byDir, byPath
		} else if err != nil {
			t.Fatal(err)
		}
		byDir[p.Dir], byPath[p.ImportPath] = p, p
	}
}

func typeCheck(fset *token.FileSet, imports types.Importer, p listedPackage, replaced map[string]string) error {
	var files []*ast.File
	for _, name := range p.GoFiles {
		file := filepath.Join(p.Dir, name)
		if r := replaced[file]; r != "" {
			file = r
		}
		parsed, err := parser.ParseFile(fset, file, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		files = append(files, parsed)
	}
	_, err := (&types.Config{Importer: imports}).Check(p.ImportPath, fset, files, nil)
	return err
}
