package v2

import "testing"

func TestPatternGrantsOnlyItsPrefix(t *testing.T) {
	all := permissions("/v2", patterns{Read: []string{"/café*"}})
	for key, want := range map[string]bool{"/v2/café": true, "/v2/café/x": true, "/v2/cafê": false, "/v2/cafü": false} {
		got := false
		for in := range all {
			got = got || in.from <= key && key < in.to
		}
		if got != want {
			t.Errorf("%s: readable is %v", key, got)
		}
	}
}
