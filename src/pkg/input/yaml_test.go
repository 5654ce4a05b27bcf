package input_test

import (
	"fmt"
	"strings"
	"testing"

	"quoin.dev/pkg/input"
)

// plain writes a value in one line, with its words as they were written.
func plain(v input.Node) string {
	var parts []string
	switch v.Kind {
	case input.Null:
		return "null"
	case input.Sequence:
		for _, item := range v.Items {
			parts = append(parts, plain(item))
		}
		return "[" + strings.Join(parts, " ") + "]"
	case input.Mapping:
		for _, f := range v.Fields {
			parts = append(parts, fmt.Sprintf("%s@%d:%s", f.Key, f.Line, plain(f.Node)))
		}
		return "{" + strings.Join(parts, " ") + "}"
	}
	return "<" + v.Text + ">"
}

func TestRead(t *testing.T) {
	for in, want := range map[string]string{
		"":                                 "null",
		"# nothing\n":                      "null",
		"---\n...\n":                       "null",
		"a: no\nb: 0123\nc: 1e3\nd: 'x'":   "{a@1:<no> b@2:<0123> c@3:<1e3> d@4:<x>}",
		"a:\nb: ~\nc: ''\nd: null":         "{a@1:null b@2:null c@3:<> d@4:null}",
		"a: 2001-01-01\nb:\n- x\n- {y: z}": "{a@1:<2001-01-01> b@2:[<x> {y@4:<z>}]}",
		"a: >-\n  x,\n  y\n":               "{a@1:<x, y>}",
		"a: &r {b: c}\nd: {<<: *r, e: f}":  "{a@1:{b@1:<c>} d@2:{e@2:<f> b@1:<c>}}",
		"{\n\t\"a\": \"\\/x \\ud83d\\ude00\",\n\t\"b\": [1, true, null, 1.50]}": "{a@2:</x \U0001f600> b@3:[<1> <true> null <1.50>]}",
		"a: b\r\nc: d\r\n":     "{a@1:<b> c@2:<d>}",
		"a: b\n---\n":          "{a@1:<b>}",
		"%YAML 1.2\n---\na: b": "{a@3:<b>}",
	} {
		if got, err := input.ParseYAML([]byte(in)); err != nil || plain(got) != want {
			t.Errorf("%q: got %s, %v, want %s", in, plain(got), err, want)
		}
	}
}

func TestReadErrors(t *testing.T) {
	for in, want := range map[string]string{
		"a: [1":                        "line 1: did not find expected ',' or ']'",
		"a:\n\tb: c":                   "(line 2 is indented with a tab; use spaces)",
		"a: b\nc: d\na: e":             `line 3: key "a" already set in line 1`,
		"{\"a\": 1,\n\"a\": 2}":        `line 2: key "a" already set in line 1`,
		"a: b\n---\nc: d":              "line 3: found a second YAML document",
		"a:\u00a0b\nc: d":              "(line 1 has a non-breaking space; use a regular space)",
		"{\"a\": 1,\n// b\n\"c\": 1}":  "(as JSON, line 2: invalid character '/'",
		"`a`\nb: c":                    "(line 1 starts with `, which YAML reserves)",
		"name:a\nb: c":                 "(line 1 needs a space after the colon)",
		"a: &r [*r]":                   "an alias that contains itself",
		"? [a]\n: b":                   "line 1: a key must be a scalar",
		"a: b\nc: {{ d }}":             "line 2: a key must be a scalar; quote a value that starts with {",
		"// a\nb: c":                   "(line 1 is not a YAML comment; start it with #)",
		"a: b\nc: %D%":                 "(line 2 needs quotes around its value: c: '%D%')",
		"a: b\nc: d\x1a":               "(line 2 has a control character; remove it)",
		"\"a\": \"b\",\n\"c\": \"d\"":  `(line 1 needs quotes around its value: "a": 'b')`,
		"a: *":                         "(line 1 needs quotes around its value: a: '*')",
		"a: `pwd` # b":                 "(line 1 needs quotes around its value: a: '`pwd`')",
		"a:\n  b: c: d":                "(line 2 needs quotes around its value: b: 'c: d')",
		"a: \"C:\\data\"":              `(line 1 needs quotes around its value: a: 'C:\data')`,
		"a: \"b\nc: d\n":               "(line 1 needs quotes around its value: a: 'b')",
		"a: [\n  b,\n]\nc:\n- [::1]:2": "(line 5 needs quotes around its value: - '[::1]:2')",
		"a: &r x\nb: *r\nc: @d":        "(line 3 needs quotes around its value: c: '@d')",
		"a: b\n  c: d":                 "(line 2 is indented further than the setting above it)",
		"a:\n  b: c\n   d: e":          "(line 3 is indented further than the setting above it)",
	} {
		if got, err := input.ParseYAML([]byte(in)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %s, %v, want %q", in, plain(got), err, want)
		}
	}
}

// FuzzRead: a text is either refused or read within bounds.
func FuzzRead(f *testing.F) {
	for _, seed := range []string{"", "a: b", "a: &a [*a]", "[{", `{"a": [1]}`, "? x\n: y", "<<: [a, b]", "---\n---\n"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		if v, err := input.ParseYAML(text); err == nil && v.Line < 1 {
			t.Errorf("%q: a value without a line", text)
		}
	})
}

func TestDocumentLimitsFromBothSides(t *testing.T) {
	nested := func(n int) string { return strings.Repeat("[", n) + strings.Repeat("]", n) }
	for name, c := range map[string]struct {
		document func(n int) string
		most     int
		want     string
	}{
		"values in YAML":  {func(n int) string { return strings.Repeat("- a\n", n) }, 9999, "more than 10000 values"},
		"values in JSON":  {func(n int) string { return "[" + strings.Repeat("1,", n-1) + "1]" }, 9999, "more than 10000 values"},
		"nesting in YAML": {func(n int) string { return "# YAML\n" + nested(n) }, 2896, "deep nesting"},
		"nesting in JSON": {nested, 2896, "deep nesting"},
		"aliases of a long text": {
			func(n int) string { return "- &a " + strings.Repeat("x", 100_000) + "\n" + strings.Repeat("- *a\n", n) },
			40, "more than 4 MiB",
		},
		"values below a long key": {
			func(n int) string {
				return `{"` + strings.Repeat("x", 100_000) + `": [` + strings.Repeat("1,", n-1) + "1]}"
			},
			40, "more than 4 MiB",
		},
	} {
		if _, err := input.ParseYAML([]byte(c.document(c.most))); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if _, err := input.ParseYAML([]byte(c.document(c.most + 1))); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s, one more: got %v, want %q", name, err, c.want)
		}
	}
}

func TestLastOfDuplicateKeysWins(t *testing.T) {
	warnings := 0
	got, err := input.ParseYAMLLeniently([]byte("a: 1\n<<: [{a: 2, c: 3}, {c: 4}]\nb: 5\na: 6"), func(error) { warnings++ })
	if want := "{b@3:<5> a@4:<6> c@2:<3>}"; err != nil || plain(got) != want || warnings != 1 {
		t.Errorf("got %s, %v and %d warnings, want %s", plain(got), err, warnings, want)
	}
}
