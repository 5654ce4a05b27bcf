package transcript

import (
	"strings"
	"testing"
)

func TestReplay(t *testing.T) {
	const (
		text = "# title\n\n# right\na\nb\n----\nA\nB\n\nc\n----\nwrong\n\nd\n----\n"
		want = "# title\n\n# right\na\nb\n----\nA\nB\n\nc\n----\nC\n\nd\n----\nD\n"
	)
	got, mismatches, err := replay(text, strings.ToUpper)
	if err != nil || got != want {
		t.Fatalf("replay = %q, %v; want %q", got, err, want)
	}
	if len(mismatches) != 2 || !strings.HasPrefix(mismatches[0], "10:") || !strings.HasPrefix(mismatches[1], "14:") {
		t.Errorf("mismatches = %q, want them at lines 10 and 14", mismatches)
	}
}

func TestReplayRejectsAmbiguousCases(t *testing.T) {
	for name, c := range map[string]struct{ text, output string }{
		"no separator":           {"a\n", "A"},
		"no blank line":          {"a\n----\nA\nb\n----\nB\n", "A"},
		"a blank line in output": {"a\n----\n", "A\n\nB"},
	} {
		if _, _, err := replay(c.text, func(string) string { return c.output }); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
}
