package input

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v3"
)

// explain adds the line number and a suggested fix to an error of the YAML library, for the most common mistakes.
func explain(text []byte, err error) error {
	var syntax *json.SyntaxError
	if bytes.HasPrefix(bytes.TrimSpace(text), []byte("{")) && errors.As(json.Unmarshal(text, new(any)), &syntax) {
		return fmt.Errorf("%w (as JSON, line %d: %w)", err, 1+bytes.Count(text[:syntax.Offset], []byte{'\n'}), syntax)
	}
	number, above, hasAnchors := 0, "", bytes.ContainsRune(text, '&')
	for line := range strings.Lines(string(text)) {
		number++
		if line = strings.TrimRight(line, " \r\n"); line == "" || strings.HasPrefix(strings.TrimLeft(line, " "), "#") {
			continue
		}
		if what := diagnoseLine(line, above, hasAnchors); what != "" {
			return fmt.Errorf("%w (line %d %s)", err, number, what)
		}
		above = line
	}
	return err
}

var (
	// missingSpace matches a key with no space between the colon and the value.
	missingSpace = regexp.MustCompile(`^[A-Za-z][A-Za-z_-]*:[^\s/]`)
	// alias matches a reference to an anchor.
	alias = regexp.MustCompile(`^\*[\w-]+$`)
	// setting matches a key or list dash, its value, and an optional comment.
	setting = regexp.MustCompile(`^((?:- +)?(?:"?[\w.-]+"? *: +)?)(.*?)(?: +#.*)?$`)
)

// diagnoseLine returns what is wrong with a line, as the end of a sentence; "" if it seems to be right. above is the
// line before.
func diagnoseLine(line, above string, hasAnchors bool) string {
	content := strings.TrimLeft(line, " ")
	switch {
	case strings.HasPrefix(content, "\t"):
		return "is indented with a tab; use spaces"
	case strings.Contains(line, "\u00a0"):
		return "has a non-breaking space; use a regular space"
	case strings.ContainsFunc(line, func(r rune) bool { return r < ' ' && r != '\t' && r != '\r' }):
		return "has a control character; remove it"
	case strings.ContainsAny(content[:1], "`@"):
		return "starts with " + content[:1] + ", which YAML reserves"
	case strings.HasPrefix(content, "//"), strings.HasPrefix(content, "/*"):
		return "is not a YAML comment; start it with #"
	case missingSpace.MatchString(content):
		return "needs a space after the colon"
	}
	if parts := setting.FindStringSubmatch(content); parts[1] != "" && !isYAML(content, parts[2], hasAnchors) {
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
func isYAML(line, value string, hasAnchors bool) bool {
	goesOn := strings.HasPrefix(value, "[") && !strings.Contains(value, "]") || strings.HasPrefix(value, "{") && !strings.Contains(value, "}")
	isAlias := hasAnchors && alias.MatchString(value)
	return goesOn || isAlias || yaml.Unmarshal([]byte(line), new(yaml.Node)) == nil
}
