package input

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// Kind is the type of a Node.
type Kind int

// The kinds of values. A key without a value is also Null.
const (
	Null Kind = iota
	Scalar
	Sequence
	Mapping
)

// Node is a node of a document. Scalars keep their source text: the caller decides whether `no`, `0123` or `1e3` is a string,
// a boolean or a number.
type Node struct {
	Kind   Kind
	Line   int     // in the document, from 1
	Text   string  // of a Scalar, without quotes
	Items  []Node  // of a Sequence
	Fields []Field // of a Mapping, in their order, each key once
}

// Field is a key with its value.
type Field struct {
	Key string
	Node
}

// maxValues limits the number of values in a document after alias expansion.
const maxValues = 10_000

// ParseYAML reads a text that is one document in YAML or JSON. An empty text is Null. Errors name the line.
func ParseYAML(text []byte) (Node, error) {
	var first error
	v, err := ParseYAMLLeniently(text, func(err error) { first = cmp.Or(first, err) })
	if first != nil {
		return Node{}, first
	}
	return v, err
}

// ParseYAMLLeniently is ParseYAML, except that the last of duplicate keys wins and that text after the first document is ignored. It passes
// the error that ParseYAML would return for these to warn.
func ParseYAMLLeniently(text []byte, warn func(error)) (Node, error) {
	r := yamlReader{text: text, line: 1, warn: warn}
	if json.Valid(text) { // the YAML library rejects some valid JSON: certain escapes, and tabs
		r.tokens = json.NewDecoder(bytes.NewReader(text))
		r.tokens.UseNumber()
		return r.json()
	}
	if rest, ok := bytes.CutPrefix(text, []byte("%YAML 1.2")); ok { // the library supports only 1.1; scalar text is the same in both
		text = append([]byte("%YAML 1.1"), rest...)
	}
	documents := yaml.NewDecoder(bytes.NewReader(text))
	var root, second yaml.Node
	if err := documents.Decode(&root); errors.Is(err, io.EOF) {
		return Node{Line: 1}, nil
	} else if err != nil {
		return Node{}, explain(text, err)
	}
	if err := documents.Decode(&second); err == nil && second.Content[0].Tag != "!!null" {
		warn(fmt.Errorf("line %d: found a second YAML document; remove the --- separator", second.Content[0].Line))
	} else if err != nil && !errors.Is(err, io.EOF) {
		warn(explain(text, err))
	}
	return r.yaml(root.Content[0])
}

// explain adds the line number and a suggested fix to an error of the YAML library, for the most common mistakes.
func explain(text []byte, err error) error {
	var syntax *json.SyntaxError
	if bytes.HasPrefix(bytes.TrimSpace(text), []byte("{")) && errors.As(json.Unmarshal(text, new(any)), &syntax) {
		return fmt.Errorf("%w (as JSON, line %d: %w)", err, 1+bytes.Count(text[:syntax.Offset], []byte{'\n'}), syntax)
	}
	number, above := 0, ""
	for line := range strings.Lines(string(text)) {
		number++
		if line = strings.TrimRight(line, " \r\n"); line == "" || strings.HasPrefix(strings.TrimLeft(line, " "), "#") {
			continue
		}
		if what := diagnoseLine(line, above, text); what != "" {
			return fmt.Errorf("%w (line %d %s)", err, number, what)
		}
		above = line
	}
	return err
}

var (
	// missingSpace matches a key with no space between the colon and the value.
	missingSpace = regexp.MustCompile(`^[A-Za-z][A-Za-z_-]*:[^\s/]`)
	// setting matches a key or list dash, its value, and an optional comment.
	setting = regexp.MustCompile(`^((?:- +)?(?:"?[\w.-]+"? *: +)?)(.*?)(?: +#.*)?$`)
)

// diagnoseLine returns what is wrong with a line, as the end of a sentence; "" if it seems to be right. above is the line before.
func diagnoseLine(line, above string, text []byte) string {
	content := strings.TrimLeft(line, " ")
	switch {
	case strings.HasPrefix(content, "\t"):
		return "is indented with a tab; use spaces"
	case strings.Contains(line, "\u00a0"):
		return "has a non-breaking space; use a regular space"
	case strings.ContainsFunc(line, func(r rune) bool { return r < ' ' && r != '\t' && r != '\r' }):
		return "has a control character; remove it"
	case strings.HasPrefix(content, "```"):
		return "is a Markdown code fence; remove it"
	case strings.HasPrefix(content, "//"), strings.HasPrefix(content, "/*"):
		return "is not a YAML comment; start it with #"
	case missingSpace.MatchString(content):
		return "needs a space after the colon"
	}
	if parts := setting.FindStringSubmatch(content); parts[1] != "" && !isYAML(content, parts[2], text) {
		return "needs quotes around its value: " + parts[1] + "'" + strings.ReplaceAll(strings.Trim(parts[2], `"',`), "'", "''") + "'"
	}
	parts := setting.FindStringSubmatch(strings.TrimLeft(above, " "))
	isText := parts[1] != "" && parts[2] != "" && !strings.ContainsAny(parts[2][:1], "|>[{&!\"'")
	if isText && strings.Contains(content, ":") && len(line)-len(content) > len(above)-len(strings.TrimLeft(above, " ")) {
		return "is indented further than the setting above it"
	}
	return ""
}

// isYAML reports whether a line with a value could be valid YAML, judging by that line alone.
func isYAML(line, value string, text []byte) bool {
	goesOn := strings.HasPrefix(value, "[") && !strings.Contains(value, "]") || strings.HasPrefix(value, "{") && !strings.Contains(value, "}")
	isAlias := len(value) > 1 && value[0] == '*' && bytes.Contains(text, []byte("&"+value[1:]))
	return goesOn || isAlias || yaml.Unmarshal([]byte(line), new(yaml.Node)) == nil
}

// yamlReader reads one document.
type yamlReader struct {
	values int // how many were read
	warn   func(error)

	// Used only for JSON:
	tokens *json.Decoder
	text   []byte
	read   int // bytes of text consumed so far
	line   int // line number at that offset
}

// yaml converts a node and what is below it.
func (r *yamlReader) yaml(n *yaml.Node) (v Node, err error) {
	if r.values++; r.values > maxValues {
		return v, fmt.Errorf("line %d: the document has more than %d values; look for an alias that contains itself", n.Line, maxValues)
	}
	v.Line = n.Line
	switch n.Kind {
	case yaml.AliasNode:
		return r.yaml(n.Alias)
	case yaml.ScalarNode:
		if n.Tag == "!!null" {
			return v, nil
		}
		v.Kind, v.Text = Scalar, n.Value
	case yaml.SequenceNode:
		v.Kind = Sequence
		for _, item := range n.Content {
			item, err := r.yaml(item)
			if err != nil {
				return v, err
			}
			v.Items = append(v.Items, item)
		}
	case yaml.MappingNode:
		return v, r.yamlFields(&v, n)
	}
	return v, nil
}

func (r *yamlReader) yamlFields(v *Node, n *yaml.Node) error {
	v.Kind = Mapping
	var merged []Node
	for i := 0; i+1 < len(n.Content); i += 2 {
		key := n.Content[i]
		value, err := r.yaml(n.Content[i+1])
		switch {
		case err != nil:
			return err
		case key.Tag == "!!merge":
			merged = append(merged, value)
			continue
		case key.Kind != yaml.ScalarNode:
			return fmt.Errorf("line %d: a key must be a scalar; quote a value that starts with {", key.Line)
		}
		r.add(v, key.Value, key.Line, value)
	}
	for _, from := range merged { // merged keys do not override existing ones
		for _, source := range append(from.Items, from) {
			for _, field := range source.Fields {
				if v.index(field.Key) < 0 {
					v.Fields = append(v.Fields, field)
				}
			}
		}
	}
	return nil
}

func (v *Node) index(key string) int {
	return slices.IndexFunc(v.Fields, func(f Field) bool { return f.Key == key })
}

// add appends a field to v, and removes an earlier one with the same key.
func (r *yamlReader) add(v *Node, key string, line int, value Node) {
	if i := v.index(key); i >= 0 {
		r.warn(fmt.Errorf("line %d: key %q already set in line %d", line, key, v.Fields[i].Line))
		v.Fields = slices.Delete(v.Fields, i, i+1)
	}
	value.Line = line
	v.Fields = append(v.Fields, Field{key, value})
}

// json converts the next value. The input must be valid JSON.
func (r *yamlReader) json() (v Node, err error) {
	token, err := r.tokens.Token()
	if err != nil {
		return v, err
	}
	at := int(r.tokens.InputOffset())
	r.line += bytes.Count(r.text[r.read:at], []byte{'\n'})
	r.read, v.Line = at, r.line
	switch token := token.(type) {
	case nil:
		return v, nil
	case string:
		v.Text = token
	case json.Delim:
		return v, r.jsonContent(&v, token == '{')
	default:
		v.Text = strings.TrimSpace(fmt.Sprint(token)) // a json.Number or a bool
	}
	v.Kind = Scalar
	return v, nil
}

func (r *yamlReader) jsonContent(v *Node, isMap bool) error {
	v.Kind = Sequence
	if isMap {
		v.Kind = Mapping
	}
	for r.tokens.More() {
		item, err := r.json()
		if err != nil {
			return err
		}
		if !isMap {
			v.Items = append(v.Items, item)
			continue
		}
		value, err := r.json()
		if err != nil {
			return err
		}
		r.add(v, item.Text, item.Line, value)
	}
	_, err := r.tokens.Token() // the closing delimiter
	return err
}
