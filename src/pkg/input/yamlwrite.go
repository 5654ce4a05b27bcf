package input

import (
	"bytes"
	"fmt"
	"io"

	"go.yaml.in/yaml/v3"
)

const indentSpaces = 2

// WriteYAML converts each line of text, a JSON document, to YAML and precedes it with the separator `---`. Numbers keep
// all their digits. It holds one document in memory at a time.
func WriteYAML(w io.Writer, text []byte) error {
	for line := range bytes.Lines(text) {
		if err := writeDocument(w, line); err != nil {
			return err
		}
	}
	return nil
}

// writeDocument converts one single-line JSON document. JSON is flow-style YAML, so only the style changes.
func writeDocument(w io.Writer, document []byte) error {
	var root yaml.Node
	if err := yaml.Unmarshal(document, &root); err != nil {
		return fmt.Errorf("read a JSON document: %w", err)
	}
	if err := restyle(&root); err != nil {
		return err
	}
	if _, err := io.WriteString(w, "---\n"); err != nil {
		return err
	}
	out := yaml.NewEncoder(w)
	out.SetIndent(indentSpaces)
	if err := out.Encode(&root); err != nil {
		return err
	}
	return out.Close()
}

// mergeKey is YAML's merge key, which parsers interpret unless it is quoted.
const mergeKey = "<<"

// restyle switches non-empty collections to block style. It unquotes strings that every parser still reads as strings.
// The encoder decides that, since it knows words like `no` and `on`, which some parsers read as booleans.
func restyle(n *yaml.Node) error {
	for _, child := range n.Content {
		if err := restyle(child); err != nil {
			return err
		}
	}
	switch {
	case n.Kind != yaml.ScalarNode:
		if len(n.Content) > 0 {
			n.Style = 0
		}
	case n.Style&yaml.DoubleQuotedStyle != 0 && n.Value != mergeKey:
		b, err := yaml.Marshal(n.Value)
		if err != nil {
			return err
		}
		if b[0] != '"' && b[0] != '\'' {
			n.Style = 0
		}
	}
	return nil
}
