// Command typecheck reports the type errors of packages and their tests on another platform, without compiling them.
//
//	go run ./tools/typecheck darwin/arm64 work
//	go run ./tools/typecheck -module e2e/interop darwin/arm64 ./...
//
// `go vet` finds the same errors, but first compiles and analyzes every dependency for that platform, which takes minutes.
package main

import (
	"errors"
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/tools/go/packages"
)

func main() {
	module := flag.String("module", "", "check the module in this `directory`, outside the workspace")
	flag.Parse()
	if flag.NArg() < 2 || !strings.Contains(flag.Arg(0), "/") {
		fmt.Fprintln(os.Stderr, "usage: typecheck [-module DIR] OS/ARCH PATTERN...")
		os.Exit(2)
	}
	if err := check(*module, flag.Arg(0), flag.Args()[1:]); err != nil {
		fmt.Fprintf(os.Stderr, "typecheck %s:\n%v\n", flag.Arg(0), err)
		os.Exit(1)
	}
}

func check(module, platform string, patterns []string) error {
	system, arch, _ := strings.Cut(platform, "/")
	env := append(os.Environ(), "GOOS="+system, "GOARCH="+arch, "CGO_ENABLED=0")
	if module != "" {
		env = append(env, "GOWORK=off")
	}
	dir, err := filepath.Abs(module)
	if err != nil {
		return err
	}
	ours := func(file string) bool { return strings.HasPrefix(file, dir+string(filepath.Separator)) }
	roots, err := packages.Load(&packages.Config{
		// With NeedDeps, the types of dependencies come from their source instead of the compiler.
		Mode: packages.NeedName | packages.NeedImports | packages.NeedDeps | packages.NeedTypes,
		Dir:  dir, Env: env, Tests: true,
		ParseFile: func(fset *token.FileSet, name string, source []byte) (*ast.File, error) {
			file, err := parser.ParseFile(fset, name, source, parser.SkipObjectResolution)
			if err == nil && !ours(name) {
				dropBodies(file)
			}
			return file, err
		},
	}, patterns...)
	if err != nil {
		return err
	}
	if len(roots) == 0 {
		return fmt.Errorf("no package matches %s", strings.Join(patterns, " "))
	}
	return errorsOf(roots, ours)
}

func dropBodies(file *ast.File) {
	for _, decl := range file.Decls {
		if f, ok := decl.(*ast.FuncDecl); ok {
			f.Body = nil
		}
	}
}

// errorsOf returns the errors of packages and their dependencies, each once. It omits the soft errors that dropBodies causes, such as
// unused imports.
func errorsOf(roots []*packages.Package, ours func(file string) bool) error {
	var lines []string
	for p := range packages.Postorder(roots) {
		for _, e := range p.Errors {
			if e.Kind != packages.TypeError {
				lines = append(lines, e.Error())
			}
		}
		for _, e := range p.TypeErrors {
			if !e.Soft || ours(e.Fset.Position(e.Pos).Filename) {
				lines = append(lines, e.Error())
			}
		}
	}
	if len(lines) == 0 {
		return nil
	}
	slices.Sort(lines)
	return errors.New(strings.Join(slices.Compact(lines), "\n"))
}
