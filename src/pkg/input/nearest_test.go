package input_test

import (
	"testing"

	"quoin.dev/pkg/input"
)

func TestNearest(t *testing.T) {
	names := []string{"keys", "key", "cert", "cacert"}
	for misspelled, want := range map[string]string{
		"key": "key", "keyz": "keys", "crt": "cert", "ca-cert": "cacert", "ca--cert": "", "cxxt": "", "": "",
	} {
		if got, found := input.Nearest(misspelled, names, 1); got != want || found != (want != "") {
			t.Errorf("%q: got %q, %v", misspelled, got, found)
		}
	}
}
