package input_test

import (
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"quoin.dev/pkg/input"
)

func fileWith(t *testing.T, content string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

func TestPasswordMayContainAnything(t *testing.T) {
	for _, want := range []string{"secret", " 'a b' ", "a # b", "$HOME", "p\u00e4ss"} {
		for _, end := range []string{"", "\n", "\r\n"} {
			for name, raw := range saved(want + end) {
				if got, err := input.ReadPassword(fileWith(t, raw)); err != nil || got != want {
					t.Errorf("%q in %s: got %q, %v", want+end, name, got, err)
				}
			}
		}
	}
	longest := strings.Repeat("x", 64<<10)
	if got, err := input.ReadPassword(fileWith(t, longest)); err != nil || got != longest {
		t.Errorf("the longest password: %v", err)
	}
}

func TestPasswordFilesThatNobodyCouldLogInWith(t *testing.T) {
	for raw, want := range map[string]string{
		"":                                     "is empty",
		"\ufeff\r\n":                           "is empty",
		"s3cr3t\xe4":                           "is not UTF-8",
		inUTF16("s3cr3t", binary.LittleEndian): "has a NUL byte",
		strings.Repeat("x", 64<<10+1):          "is larger than 64 KiB",
	} {
		file := fileWith(t, raw)
		_, err := input.ReadPassword(file)
		message := fmt.Sprint(err)
		if !strings.Contains(message, want) || !strings.Contains(message, file) || strings.Contains(message, "s3cr3t") {
			t.Errorf("%.20q: got %v, want %q", raw, err, want)
		}
	}
	if _, err := input.ReadPassword(filepath.Join(t.TempDir(), "none")); !os.IsNotExist(err) {
		t.Errorf("a missing file: %v", err)
	}
}
