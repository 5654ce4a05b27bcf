package policy

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// programPackage is a directory with Go files of the programs, without tests and generated files.
type programPackage struct {
	dir   string // below the top directory
	files []*ast.File
}

func parsePrograms(t *testing.T, top string) (all []programPackage) {
	t.Helper()
	src, set := filepath.Join(root, top), token.NewFileSet()
	err := filepath.WalkDir(src, func(dir string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.IsDir() {
			return err
		}
		p := programPackage{dir: filepath.ToSlash(strings.TrimPrefix(dir, src+string(filepath.Separator)))}
		names, err := filepath.Glob(filepath.Join(dir, "*.go"))
		for _, name := range names {
			if strings.HasSuffix(name, "_test.go") {
				continue
			}
			f, err := parser.ParseFile(set, name, nil, parser.ParseComments)
			if err != nil {
				return err
			}
			if !ast.IsGenerated(f) {
				p.files = append(p.files, f)
			}
		}
		all = append(all, p)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// inspect calls f for every node of a package, with the declaration that it is part of.
func (p programPackage) inspect(f func(n ast.Node, within ast.Decl)) {
	for _, file := range p.files {
		for _, d := range file.Decls {
			ast.Inspect(d, func(n ast.Node) bool {
				f(n, d)
				return true
			})
		}
	}
}

// constants adds every constant text of a package.
func (p programPackage) constants(to map[string]bool) {
	p.inspect(func(n ast.Node, _ ast.Decl) {
		if e, ok := n.(ast.Expr); ok {
			to[message(e)] = true
		}
	})
}

// anything stands in messages for the part that differs from one to the next.
const anything = "…"

// verb matches one of package fmt.
var verb = regexp.MustCompile(`%(\[\d+\])?[-+# 0]*[\d.]*[a-zA-Z]`)

// message returns the text of an expression, with … for each part that is not constant.
func message(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.BasicLit:
		if s, err := strconv.Unquote(e.Value); err == nil && e.Kind == token.STRING {
			return s
		}
	case *ast.BinaryExpr:
		return message(e.X) + message(e.Y)
	case *ast.ParenExpr:
		return message(e.X)
	case *ast.CallExpr:
		if name := called(e); name == "fmt.Errorf" || name == "errors.New" {
			return verb.ReplaceAllString(message(e.Args[0]), anything)
		}
	}
	return anything
}

// called returns the name of a function or method as it is called, such as "http.Error"; of a longer receiver only the last part.
func called(call *ast.CallExpr) string {
	f, ok := call.Fun.(*ast.SelectorExpr)
	if !ok {
		return ""
	}
	switch of := f.X.(type) {
	case *ast.Ident:
		return of.Name + "." + f.Sel.Name
	case *ast.SelectorExpr:
		return of.Sel.Name + "." + f.Sel.Name
	}
	return "." + f.Sel.Name
}

// apiPackages make errors for clients alone. Other packages of the server mark theirs with apiPrefix.
var apiPackages = []string{"api/rpctypes", "server/rpc"}

const apiPrefix = "etcdserver: "

// apiErrors returns the errors of a package that clients get.
func (p programPackage) apiErrors() (messages []string) {
	p.inspect(func(n ast.Node, _ ast.Decl) {
		call, ok := n.(*ast.CallExpr)
		if !ok {
			return
		}
		text := ""
		switch called(call) {
		case "errors.New", "fmt.Errorf":
			text = message(call)
		case "status.Error", "status.Errorf":
			text = verb.ReplaceAllString(message(call.Args[1]), anything)
		}
		rest, marked := strings.CutPrefix(text, apiPrefix)
		if (marked || slices.Contains(apiPackages, p.dir)) && strings.Trim(rest, anything) != "" {
			messages = append(messages, text)
		}
	})
	return messages
}

// logMethods write a message of level warning or above; it is their first argument.
var logMethods = []string{"Warn", "Error", "Fatal", "DPanic", "Panic"}

// logHelpers are methods of single packages whose first argument becomes such a message.
var logHelpers = map[string]string{"server/config": "warn", "server/internal/cluster/bootstrap": "log"}

// messageFields hold the message in types that are logged later: config.Warning, member.warning and zapcore.Entry.
var messageFields = []string{"Message", "text"}

// notLogs have the names of log methods and write no log. cfg.Fatal ends a member: the error is a field of the line that says so.
var notLogs = []string{"cfg.Fatal", "http.Error", "rpctypes.Error", "status.Error", "t.Error", "t.Fatal", "zap.Error"}

// warnings returns the messages of level warning or above that a package writes to the log.
func (p programPackage) warnings(t *testing.T) (messages []string) {
	p.inspect(func(n ast.Node, within ast.Decl) {
		switch n := n.(type) {
		case *ast.CallExpr:
			name := called(n)
			_, method, _ := strings.Cut(name, ".")
			isLog := method != "" && method == logHelpers[p.dir] || slices.Contains(logMethods, method) && !slices.Contains(notLogs, name)
			if !isLog || len(n.Args) == 0 || n.Ellipsis.IsValid() && len(n.Args) == 1 { // which passes on what a library says
				return
			}
			found, ok := logged(n.Args[0], within)
			if !ok {
				t.Errorf("src/%s: the message of %s is no constant text, so docs/errors.md can not be held to it", p.dir, name)
			}
			messages = append(messages, found...)
		case *ast.KeyValueExpr:
			if field, ok := n.Key.(*ast.Ident); ok && slices.Contains(messageFields, field.Name) && message(n.Value) != anything {
				messages = append(messages, message(n.Value))
			}
		}
	})
	return messages
}

// logged returns the messages that the argument of a log method can be; false if they are not to be found. Those of a parameter and
// of a field are found where they are given.
func logged(argument ast.Expr, within ast.Decl) (messages []string, ok bool) {
	switch argument := argument.(type) {
	case *ast.SelectorExpr:
		return nil, slices.Contains(messageFields, argument.Sel.Name)
	case *ast.Ident:
		ast.Inspect(within, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.AssignStmt:
				if variable, is := n.Lhs[0].(*ast.Ident); is && variable.Name == argument.Name {
					messages = append(messages, message(n.Rhs[0]))
				}
			case *ast.Field:
				ok = ok || slices.ContainsFunc(n.Names, func(parameter *ast.Ident) bool { return parameter.Name == argument.Name })
			}
			return true
		})
		return messages, ok || len(messages) > 0
	}
	m := message(argument)
	return []string{m}, m != anything
}
