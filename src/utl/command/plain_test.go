package command_test

import (
	"strings"
	"testing"
)

func TestTextFromOthersStaysText(t *testing.T) {
	t.Chdir(t.TempDir())
	got := runAs("quoinutl", "snapshot", "status", "a\x1b[31m\u009b\nforged")
	if !strings.Contains(got.stderr, "[31m") || strings.ContainsAny(got.stderr, "\x1b\u009b") || strings.Contains(got.stderr, "\nforged") {
		t.Errorf("got %q", got.stderr)
	}
}
