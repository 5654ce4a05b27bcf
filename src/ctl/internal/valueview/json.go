package valueview

import (
	"bytes"
	"encoding/json"
	"errors"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"
)

const indent = "  "

func isJSON(value []byte) bool { return json.Valid(value) && utf8.Valid(value) }

func renderJSON(value []byte) (string, error) {
	if !isJSON(value) {
		return "", errors.New("not valid JSON")
	}
	if !fitsIndented(value) {
		return "", errTooComplex
	}
	var out bytes.Buffer
	err := json.Indent(&out, bytes.TrimSpace(value), "", indent)
	return out.String(), err
}

// fitsIndented reports whether valid JSON stays within the limits when indented. json.Indent has no output limit.
func fitsIndented(value []byte) bool {
	size, depth, inString := len(value), 0, false
	for i := 0; i < len(value); i++ {
		switch c := value[i]; {
		case c == '\\':
			i++
		case c == '"':
			inString = !inString
		case inString:
		case c == ':':
			size++
		case c == ',':
			size += 1 + depth*len(indent)
		case c == '[' || c == '{':
			depth++
			size += 2 * depth * len(indent) // Each of the two brackets adds a line.
		case c == ']' || c == '}':
			depth--
		}
		if depth > maxDepth || size > maxOutputBytes {
			return false
		}
	}
	return true
}

// json converts valid JSON to YAML nodes. input.WriteYAML does not fit here: it has no limits and rejects some JSON escapes.
func (d *decoder) json(value []byte, depth int) *yaml.Node {
	tokens := json.NewDecoder(bytes.NewReader(value))
	tokens.UseNumber()
	return d.jsonValue(tokens, depth)
}

func (d *decoder) jsonValue(tokens *json.Decoder, depth int) *yaml.Node {
	if !d.count(depth) {
		return null()
	}
	var token json.Token
	token, d.err = tokens.Token()
	switch token := token.(type) {
	case nil:
		return null()
	case string:
		return stringNode(token)
	case json.Delim:
		node := &yaml.Node{Kind: yaml.SequenceNode}
		if token == '{' {
			node.Kind = yaml.MappingNode
		}
		for d.err == nil && tokens.More() {
			node.Content = append(node.Content, d.jsonValue(tokens, depth+1))
		}
		if d.err == nil {
			_, d.err = tokens.Token()
		}
		return node
	}
	return literal(token)
}
