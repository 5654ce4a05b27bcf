package metrics

import (
	"slices"
	"strings"
	"testing"
)

func TestParse(t *testing.T) {
	got, err := parse(strings.NewReader("# a 1\nab 2\na 3e1\n\na{role=\"} \",le=\"+Inf\"} 4 1700\n"), []string{"a"})
	if want := []Sample{{"a", "", 30}, {"a", `role="} ",le="+Inf"`, 4}}; err != nil || !slices.Equal(got, want) || got[1].Label("le") != "+Inf" {
		t.Errorf("got %v, %v", got, err)
	}
	for _, page := range []string{"a{", "a{}", "a }", "a x", strings.Repeat("a", 1<<20)} {
		if _, err := parse(strings.NewReader(page), []string{"a"}); err == nil {
			t.Errorf("%.10q was accepted", page)
		}
	}
}

func TestLabelsWithCommasAndEscapes(t *testing.T) {
	s := Sample{Labels: `file="C:\\a,b",subject="CN=\"x\",use=client",use="peer"`}
	for name, want := range map[string]string{"file": `C:\a,b`, "subject": `CN="x",use=client`, "use": "peer", "none": ""} {
		if got := s.Label(name); got != want {
			t.Errorf("%s is %q, want %q", name, got, want)
		}
	}
}
