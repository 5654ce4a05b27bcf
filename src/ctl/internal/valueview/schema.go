package valueview

import (
	_ "embed"
	"strconv"
	"strings"
	"sync"
	"unicode"

	"google.golang.org/protobuf/encoding/protowire"
)

// schemaText lists the protobuf messages of Kubernetes; tools/k8sschema generates it. A line "package NAME APIVERSION" starts
// a package. Each line after it has a message's name and its fields as NUMBER:NAME:TYPE. TYPE can start with a modifier, and
// names a scalar type, a message of this package, or PACKAGE.MESSAGE.
//
//go:embed schema.txt
var schemaText string

// The modifiers of a type.
const (
	listOf   = "[]"
	mapOf    = "{}" // The keys are strings.
	keepZero = "*"  // The zero value has a meaning, as in "replicas: 0" and "emptyDir: {}".
)

type field struct {
	name     string // in JSON; empty if the field is inlined
	modifier string
	typ      string // a scalar type or PACKAGE.MESSAGE
}

type schema struct {
	packages map[string]string                     // by apiVersion
	messages map[string]map[protowire.Number]field // by PACKAGE.MESSAGE
}

var loadSchema = sync.OnceValue(func() schema {
	s := schema{map[string]string{}, map[string]map[protowire.Number]field{}}
	var pkg string
	for line := range strings.Lines(schemaText) {
		switch words := strings.Fields(line); words[0] {
		case "#":
		case "package":
			pkg = words[1]
			s.packages[words[2]] = pkg
		default:
			s.messages[pkg+"."+words[0]] = parseFields(pkg, words[1:])
		}
	}
	return s
})

func parseFields(pkg string, words []string) map[protowire.Number]field {
	fields := map[protowire.Number]field{}
	for _, word := range words {
		parts := strings.Split(word, ":")
		number, _ := strconv.Atoi(parts[0]) // TestSchemaIsComplete checks the table.
		start := strings.IndexFunc(parts[2], unicode.IsLetter)
		f := field{name: parts[1], modifier: parts[2][:start], typ: parts[2][start:]}
		if unicode.IsUpper(rune(f.typ[0])) {
			f.typ = pkg + "." + f.typ
		}
		fields[protowire.Number(number)] = f
	}
	return fields
}

// messageOf returns the message type of a kind, or "" if it is unknown.
func (s schema) messageOf(apiVersion, kind string) string {
	if pkg, ok := s.packages[apiVersion]; ok {
		for _, typ := range []string{pkg + "." + kind, "meta.v1." + kind} { // Built-in groups share kinds such as Status.
			if s.messages[typ] != nil {
				return typ
			}
		}
	}
	return ""
}
