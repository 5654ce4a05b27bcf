package main

import (
	"bytes"
	"cmp"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
)

// The .proto files are generated, so their layout is regular.
var (
	protoMessage = regexp.MustCompile(`(?ms)^message (\w+) \{(.*?)^\}`)
	protoField   = regexp.MustCompile(`(?m)^ +(optional|repeated|map<string,) ([\w.]+)>? (\w+) = (\d+)`)
	importPrefix = regexp.MustCompile(`^\.k8s\.io\.(api|apimachinery\.pkg(\.apis|\.api|\.util)?)\.`)
)

var typePrefixes = map[string]string{"repeated": "[]", "map<string,": "{}"}

// writePackage appends the messages of a .proto file. The Go files beside it say how each field appears in JSON.
func writePackage(table *bytes.Buffer, protoFile string) error {
	text, err := os.ReadFile(protoFile)
	if err != nil {
		return err
	}
	dir := filepath.Dir(protoFile)
	group, types, err := readGo(dir)
	if err != nil {
		return err
	}
	groupVersion := filepath.Base(dir)
	fmt.Fprintf(table, "package %s.%s %s\n", filepath.Base(filepath.Dir(dir)), groupVersion, path.Join(group, groupVersion))
	for _, message := range protoMessage.FindAllStringSubmatch(string(text), -1) {
		table.WriteString(message[1])
		for _, f := range protoField.FindAllStringSubmatch(message[2], -1) {
			prefix, typ, name, number := typePrefixes[f[1]], importPrefix.ReplaceAllString(f[2], ""), f[3], f[4]
			if _, isSlice := types[message[1]].(*ast.ArrayType); isSlice {
				name = "" // The Go type is a slice, which protobuf wraps in a message.
			} else if field := findField(types[message[1]], name, number); field != nil {
				name, _, _ = strings.Cut(tag(field, "json"), ",")
				_, pointer := field.Type.(*ast.StarExpr)
				if pointer || !strings.Contains(tag(field, "json"), ",omit") && typ == strings.ToLower(typ) {
					prefix = cmp.Or(prefix, "*")
				}
			}
			fmt.Fprintf(table, " %s:%s:%s%s", number, name, prefix, typ)
		}
		table.WriteByte('\n')
	}
	return nil
}

// findField returns the Go field of a protobuf field, or nil. The name takes precedence, since a tag can be missing or wrong.
func findField(typ ast.Expr, name, number string) (found *ast.Field) {
	s, ok := typ.(*ast.StructType)
	if !ok {
		return nil
	}
	for _, f := range s.Fields.List {
		if len(f.Names) == 1 && strings.EqualFold(f.Names[0].Name, name) {
			return f
		}
		if strings.Contains(tag(f, "protobuf")+",", ","+number+",") {
			found = f
		}
	}
	return found
}

func tag(f *ast.Field, key string) string {
	if f.Tag == nil {
		return ""
	}
	return reflect.StructTag(strings.Trim(f.Tag.Value, "`")).Get(key)
}

// readGo returns the API group and the types of the Go package in dir.
func readGo(dir string) (group string, types map[string]ast.Expr, err error) {
	names, err := filepath.Glob(filepath.Join(dir, "*.go"))
	if err != nil {
		return "", nil, err
	}
	types = map[string]ast.Expr{}
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		if err != nil {
			return "", nil, err
		}
		for node := range ast.Preorder(file) {
			switch node := node.(type) {
			case *ast.TypeSpec:
				types[node.Name.Name] = node.Type
			case *ast.ValueSpec:
				if node.Names[0].Name == "GroupName" {
					group = strings.Trim(node.Values[0].(*ast.BasicLit).Value, `"`)
				}
			}
		}
	}
	return group, types, nil
}
