package input

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestReadPassword(t *testing.T) {
	file := filepath.Join(t.TempDir(), "password")
	if _, err := ReadPassword(file); !os.IsNotExist(err) {
		t.Errorf("a missing file: %v", err)
	}
	for content, want := range map[string]string{
		"secret": "secret", "secret\n": "secret", "\uFEFFsecret\r\n": "secret", " 'a b' \n": " 'a b' ",
		"": "", "\n": "", strings.Repeat("x", maxPasswordFileBytes+1): "",
	} {
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := ReadPassword(file); got != want || (err != nil) != (want == "") {
			t.Errorf("%.20q: got %.20q, %v; want %q", content, got, err, want)
		}
	}
}
