package valueview

import (
	"bytes"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
)

// Breaks returns a sentence if after is not in the format of before, and otherwise "". Plain text has no format.
func Breaks(before, after []byte) string {
	const advice = " Programs that read this key may fail."
	switch {
	case len(before) == 0 || bytes.Equal(before, after):
	case isKubernetes(before):
		if !isKubernetes(after) {
			return "The current value is a Kubernetes object, but the new one does not decode as one. The API server will fail to read it."
		}
	case isNumber(before):
		if !isNumber(after) {
			return "The current value is a number, but the new one is not." + advice
		}
	case isJSON(before):
		if !isJSON(after) {
			return "The current value is valid JSON, but the new one is not: " + describeBadJSON(after) + "." + advice
		}
	case isPEM(before):
		if !isPEM(after) {
			return "The current value is valid PEM, but the new one is not." + advice
		}
	case checkYAML(before) == nil:
		if !isJSON(after) && errors.Is(checkYAML(after), errNotYAML) {
			return "The current value is a YAML mapping or sequence, but the new one is not." + advice
		}
	case !isText(before) && isText(after):
		return "The current value is binary, but the new one is text." + advice
	case isText(before) && !isText(after):
		return "The current value is text, but the new one is binary." + advice
	}
	return ""
}

func isKubernetes(value []byte) bool {
	_, err := renderKubernetes(value)
	return err == nil || errors.Is(err, errTooComplex)
}

func isNumber(value []byte) bool {
	value = bytes.TrimSpace(value)
	return len(value) > 0 && (value[0] == '-' || '0' <= value[0] && value[0] <= '9') && json.Valid(value)
}

// isPEM reports whether value has PEM blocks, and none that is damaged: the decoder would skip that.
func isPEM(value []byte) bool {
	blocks := 0
	for block, rest := pem.Decode(value); block != nil; block, rest = pem.Decode(rest) {
		blocks++
	}
	return blocks > 0 && bytes.HasPrefix(bytes.TrimSpace(value), []byte("-----BEGIN ")) && blocks == bytes.Count(value, []byte("-----BEGIN "))
}

func describeBadJSON(value []byte) string {
	syntax, ok := errors.AsType[*json.SyntaxError](json.Unmarshal(value, new(json.RawMessage)))
	if !ok {
		return "it is not UTF-8"
	}
	return fmt.Sprintf("%s in line %d", Visible(syntax.Error()), 1+bytes.Count(value[:max(0, syntax.Offset-1)], []byte("\n")))
}
