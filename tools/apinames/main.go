// Command apinames prints the exported names of Go packages with their types, a line each below the path of the package, so that two
// versions of a library can be compared as text:
//
//	go run ./tools/apinames quoin.dev/client/...
//
// It finds packages from the current directory, as the go command does. Names of parameters make no difference; types have the names that
// the source gives them, or with -resolve those that aliases stand for.
// Commands and packages below a folder "internal" are left out.
package main

import (
	"bufio"
	"errors"
	"flag"
	"fmt"
	"go/types"
	"os"
	"slices"
	"strings"

	"golang.org/x/tools/go/packages"
)

var resolve = flag.Bool("resolve", false, "print what aliases stand for")

func main() {
	flag.Parse()
	lines, err := names(flag.Args())
	if err != nil {
		fmt.Fprintln(os.Stderr, "apinames:", err)
		os.Exit(1)
	}
	out := bufio.NewWriter(os.Stdout)
	for _, line := range lines {
		fmt.Fprintln(out, line)
	}
	if err := out.Flush(); err != nil {
		fmt.Fprintln(os.Stderr, "apinames:", err)
		os.Exit(1)
	}
}

func names(patterns []string) ([]string, error) {
	loaded, err := packages.Load(&packages.Config{Mode: packages.NeedName | packages.NeedTypes}, patterns...)
	if err != nil {
		return nil, err
	}
	var lines []string
	for _, p := range loaded {
		for _, e := range p.Errors {
			return nil, fmt.Errorf("%s: %w", p.PkgPath, e)
		}
		if p.Name == "main" || slices.Contains(strings.Split(p.PkgPath, "/"), "internal") {
			continue
		}
		lines = append(lines, p.PkgPath)
		for _, name := range p.Types.Scope().Names() {
			if o := p.Types.Scope().Lookup(name); o.Exported() {
				for _, line := range declared(o) {
					lines = append(lines, "\t"+line)
				}
			}
		}
	}
	if len(lines) == 0 {
		return nil, errors.New("no packages in " + strings.Join(patterns, " "))
	}
	return lines, nil
}

// declared returns a line for an object, and if it is a type one for each exported field and method.
func declared(o types.Object) []string {
	t, isType := o.(*types.TypeName)
	if !isType {
		kind := map[bool]string{true: "const", false: "var"}
		if f, ok := o.(*types.Func); ok {
			return []string{"func " + f.Name() + text(f.Type())}
		}
		_, constant := o.(*types.Const)
		return []string{kind[constant] + " " + o.Name() + " " + text(o.Type())}
	}
	under := types.Unalias(t.Type()).Underlying()
	lines := []string{"type " + t.Name()}
	switch under := under.(type) {
	case *types.Struct:
		// Programs may compare it or use it as a map key, so even an unexported slice field is a change.
		if types.Comparable(under) {
			lines = append(lines, "comparable "+t.Name())
		}
		for f := range under.Fields() {
			if f.Exported() {
				lines = append(lines, "field "+t.Name()+"."+f.Name()+" "+text(f.Type()))
			}
		}
	case *types.Interface:
		// Whoever implements it needs all methods, so one more is a change.
		var methods []string
		for m := range under.Methods() {
			methods = append(methods, m.Name())
		}
		lines[0] += " interface {" + strings.Join(methods, ", ") + "}"
	default:
		lines[0] += " " + text(under)
	}
	receiver := t.Type()
	if !types.IsInterface(receiver) {
		receiver = types.NewPointer(types.Unalias(receiver))
	}
	for m := range types.NewMethodSet(receiver).Methods() {
		if m.Obj().Exported() {
			lines = append(lines, "method "+t.Name()+"."+m.Obj().Name()+text(m.Type()))
		}
	}
	return lines
}

func text(t types.Type) string {
	s := types.TypeString(plain(t), (*types.Package).Path)
	// The spelling of the empty interface depends on the Go version.
	return strings.ReplaceAll(strings.TrimPrefix(s, "func"), "interface{}", "any")
}

// plain returns a type without names of parameters.
func plain(t types.Type) types.Type {
	if *resolve {
		t = types.Unalias(t)
	}
	switch t := t.(type) {
	case *types.Signature:
		return types.NewSignatureType(nil, nil, nil, unnamed(t.Params()), unnamed(t.Results()), t.Variadic())
	case *types.Pointer:
		return types.NewPointer(plain(t.Elem()))
	case *types.Slice:
		return types.NewSlice(plain(t.Elem()))
	case *types.Map:
		return types.NewMap(plain(t.Key()), plain(t.Elem()))
	case *types.Chan:
		return types.NewChan(t.Dir(), plain(t.Elem()))
	default:
		return t
	}
}

func unnamed(list *types.Tuple) *types.Tuple {
	var out []*types.Var
	for v := range list.Variables() {
		out = append(out, types.NewParam(v.Pos(), v.Pkg(), "", plain(v.Type())))
	}
	return types.NewTuple(out...)
}
