package input

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"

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

// Node is a node of a document. Scalars keep their source text: the caller decides whether `no`, `0123` or `1e3` is a
// string, a boolean or a number.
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

// These limits apply after the expansion of aliases.
const (
	maxValues = 10_000
	// maxExpandedBytes limits the size of a document in which each value is written out with all the keys above it. That bounds
	// nesting too.
	maxExpandedBytes = 4 << 20
)

// ParseYAML reads a text that is one document in YAML or JSON. An empty text is Null. Errors name the line.
func ParseYAML(text []byte) (Node, error) {
	var first error
	v, err := ParseYAMLLeniently(text, func(err error) { first = cmp.Or(first, err) })
	if first != nil {
		return Node{}, first
	}
	return v, err
}

// ParseYAMLLeniently is ParseYAML, except that the last of duplicate keys wins and that text after the first document
// is ignored. It passes the error that ParseYAML would return for these to warn.
func ParseYAMLLeniently(text []byte, warn func(error)) (Node, error) {
	r := yamlReader{text: text, line: 1, warn: warn}
	if json.Valid(text) { // the YAML library rejects some valid JSON: certain escapes, and tabs
		r.tokens = json.NewDecoder(bytes.NewReader(text))
		r.tokens.UseNumber()
		return r.json(0)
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
	return r.yaml(root.Content[0], 0)
}

// yamlReader reads one document.
type yamlReader struct {
	values        int // how many were read
	expandedBytes int
	warn          func(error)

	// Used only for JSON:
	tokens *json.Decoder
	text   []byte
	read   int // bytes of text consumed so far
	line   int // line number at that offset
}

// count charges a value to the limits. pathBytes is the size of the keys above it, plus one for each level.
func (r *yamlReader) count(line, pathBytes int, text string) error {
	const advice = "look for deep nesting, or an alias that contains itself"
	r.values++
	r.expandedBytes += pathBytes + len(text)
	switch {
	case r.values > maxValues:
		return fmt.Errorf("line %d: the document has more than %d values; %s", line, maxValues, advice)
	case r.expandedBytes > maxExpandedBytes:
		return fmt.Errorf("line %d: the document expands to more than %d MiB; %s", line, maxExpandedBytes>>20, advice)
	}
	return nil
}

// yaml converts a node and what is below it.
func (r *yamlReader) yaml(n *yaml.Node, pathBytes int) (v Node, err error) {
	if err := r.count(n.Line, pathBytes, n.Value); err != nil {
		return v, err
	}
	v.Line = n.Line
	switch n.Kind {
	case yaml.AliasNode:
		return r.yaml(n.Alias, pathBytes)
	case yaml.ScalarNode:
		if n.Tag == "!!null" {
			return v, nil
		}
		v.Kind, v.Text = Scalar, n.Value
	case yaml.SequenceNode:
		v.Kind = Sequence
		for _, item := range n.Content {
			item, err := r.yaml(item, pathBytes+1)
			if err != nil {
				return v, err
			}
			v.Items = append(v.Items, item)
		}
	case yaml.MappingNode:
		v.Kind = Mapping
		v.Fields, err = r.yamlFields(n, pathBytes+1)
	}
	return v, err
}

func (r *yamlReader) yamlFields(n *yaml.Node, pathBytes int) ([]Field, error) {
	var own, merged []Field
	for i := 0; i+1 < len(n.Content); i += 2 {
		key := n.Content[i]
		value, err := r.yaml(n.Content[i+1], pathBytes+len(key.Value))
		switch {
		case err != nil:
			return nil, err
		case key.Tag == "!!merge":
			for _, source := range append(value.Items, value) {
				merged = append(merged, source.Fields...)
			}
		case key.Kind != yaml.ScalarNode:
			return nil, fmt.Errorf("line %d: a key must be a scalar; quote a value that starts with {", key.Line)
		default:
			value.Line = key.Line
			own = append(own, Field{key.Value, value})
		}
	}
	return r.distinct(own, merged), nil
}

// distinct returns each key of a mapping once. The last of its own fields wins, and merged ones override nothing.
func (r *yamlReader) distinct(own, merged []Field) (fields []Field) {
	chosen := map[string]*Field{}
	for i, field := range own {
		if earlier := chosen[field.Key]; earlier != nil {
			r.warn(fmt.Errorf("line %d: key %q already set in line %d", field.Line, field.Key, earlier.Line))
		}
		chosen[field.Key] = &own[i]
	}
	for i, field := range own {
		if chosen[field.Key] == &own[i] {
			fields = append(fields, field)
		}
	}
	for i, field := range merged {
		if chosen[field.Key] == nil {
			chosen[field.Key] = &merged[i]
			fields = append(fields, field)
		}
	}
	return fields
}

// token returns the next token of the JSON text, and advances r.line to it.
func (r *yamlReader) token() (json.Token, error) {
	token, err := r.tokens.Token()
	at := int(r.tokens.InputOffset())
	r.line += bytes.Count(r.text[r.read:at], []byte{'\n'})
	r.read = at
	return token, err
}

// json converts the next value. The input must be valid JSON.
func (r *yamlReader) json(pathBytes int) (v Node, err error) {
	token, err := r.token()
	if err != nil {
		return v, err
	}
	v.Line = r.line
	switch token {
	case nil:
	case json.Delim('['):
		v.Kind = Sequence
	case json.Delim('{'):
		v.Kind = Mapping
	default:
		v.Kind, v.Text = Scalar, fmt.Sprint(token) // a string, a json.Number or a bool
	}
	if err := r.count(v.Line, pathBytes, v.Text); err != nil {
		return v, err
	}
	if v.Kind == Sequence || v.Kind == Mapping {
		err = r.jsonContent(&v, pathBytes+1)
	}
	return v, err
}

func (r *yamlReader) jsonContent(v *Node, pathBytes int) error {
	for r.tokens.More() {
		if v.Kind == Sequence {
			item, err := r.json(pathBytes)
			if err != nil {
				return err
			}
			v.Items = append(v.Items, item)
			continue
		}
		token, err := r.token()
		if err != nil {
			return err
		}
		key, line := token.(string), r.line
		value, err := r.json(pathBytes + len(key))
		if err != nil {
			return err
		}
		value.Line = line
		v.Fields = append(v.Fields, Field{key, value})
	}
	v.Fields = r.distinct(v.Fields, nil)
	_, err := r.token() // the closing delimiter
	return err
}
