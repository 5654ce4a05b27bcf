package policy

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestToolsPrintPlainText checks that the command-line tools print through pkg/plain, so that text from users cannot control a terminal.
// fmt may write to a local buffer.
func TestToolsPrintPlainText(t *testing.T) {
	unescaped := regexp.MustCompile(`\b(fmt\.(Fprint\w*\([^&]|Print)|cmd\.Print).*`)
	exempt := []string{
		"src/ctl/internal/console/",          // writes to browsers
		"src/utl/internal/salvage/locate.go", // writes to a hash
	}
	for _, tool := range []string{"src/backup", "src/ctl", "src/utl"} {
		for _, name := range filesBelow(t, tool, ".go") {
			if strings.HasSuffix(name, "_test.go") || slices.ContainsFunc(exempt, func(p string) bool { return strings.HasPrefix(name, p) }) {
				continue
			}
			text, err := os.ReadFile(filepath.Join(root, name))
			if err != nil {
				t.Fatal(err)
			}
			for _, call := range unescaped.FindAll(text, -1) {
				t.Errorf("%s: use plain.Fprintf or plain.Fprintln, or write exact output directly: %s", name, call)
			}
		}
	}
}
