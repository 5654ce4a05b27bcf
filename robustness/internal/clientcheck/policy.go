package clientcheck

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// Policy is how the user weighs the findings.
type Policy struct {
	// Ignore omits findings, and FailOn makes the remaining ones fail a run even if they are warnings.
	Ignore, FailOn Selection
	// Lenient makes all other findings warnings.
	Lenient bool
}

// Selection is a set of findings.
type Selection []selector

// selector has a rule's name or anyRule, and the start of a quoted key.
type selector struct{ rule, key string }

const anyRule = "all"

// Select parses texts of the form NAME or NAME:PREFIX. The name "all" selects every rule.
func Select(texts []string) (s Selection, err error) {
	var names []string
	for _, r := range Rules() {
		names = append(names, r.Name)
	}
	for _, text := range texts {
		name, prefix, _ := strings.Cut(text, ":")
		if name != anyRule && !slices.Contains(names, name) {
			return nil, fmt.Errorf("unknown finding %q: choose from %s or %s, optionally followed by :KEY", name, strings.Join(names, ", "), anyRule)
		}
		if prefix != "" {
			prefix = strings.TrimSuffix(quote(prefix), `"`)
		}
		s = append(s, selector{name, prefix})
	}
	return s, nil
}

func (s Selection) match(f finding) bool {
	return slices.ContainsFunc(s, func(one selector) bool {
		return (one.rule == anyRule || one.rule == f.rule.Name) && strings.HasPrefix(f.key, one.key)
	})
}

// fixedStart matches the start of a quoted key, up to the first part that may be a name or need quoting in a shell.
var fixedStart = regexp.MustCompile(`^"([A-Za-z_.-]*/)*([A-Za-z_.-]+"$)?`)

// silencer returns the value of --ignore that omits a finding, and all that would fail the run in its place.
func (p Policy) silencer(f finding, all []finding) string {
	var texts []string
	for _, other := range all {
		if p.fails(other) && (other.rule == f.rule || f.explains(other)) {
			start := strings.Trim(fixedStart.FindString(other.key), `"`)
			texts = append(texts, strings.TrimSuffix(other.rule.Name+":"+start, ":"))
		}
	}
	return strings.Join(slices.Compact(slices.Sorted(slices.Values(texts))), ",")
}

func (p Policy) fails(f finding) bool { return f.certain() && !p.Lenient || p.FailOn.match(f) }
