package trial

import (
	"os"
	"path/filepath"
	"testing"
)

// Command puts a stand-in for a command first in PATH, for the rest of the test. The stand-in runs a shell script. The
// returned function reports the arguments of its calls, one call on each line.
func Command(t *testing.T, name, script string) (calls func() string) {
	t.Helper()
	dir := t.TempDir()
	log := filepath.Join(dir, "calls")
	must(t, os.WriteFile(log, nil, 0o600))
	must(t, os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\necho \"$*\" >>'"+log+"'\n"+script+"\n"), 0o755))
	t.Setenv("PATH", dir+string(os.PathListSeparator)+os.Getenv("PATH"))
	return func() string {
		data, err := os.ReadFile(log)
		must(t, err)
		return string(data)
	}
}

// Cosign is Command for a cosign that reports a supported version.
func Cosign(t *testing.T, script string) (calls func() string) {
	t.Helper()
	return Command(t, "cosign", `[ "$1" != version ] || exec echo "GitVersion:    v3.1.3"`+"\n"+script)
}
