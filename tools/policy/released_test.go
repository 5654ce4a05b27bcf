package policy

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"quoin.dev/api/version"
)

// releasedFile has the exported names of the latest release, commit 8706af1c, as `tools/apinames -resolve` prints them. They include those of
// the releases before it, b5f0f24, 32db2ab, 371b5ae, dea698f, c3b41a3 and dfa7c954.
const releasedFile = "testdata/released.txt"

// library is what programs import.
var library = []string{
	"quoin.dev/api/...", "quoin.dev/pkg/...", "quoin.dev/client/...", "quoin.dev/storage/...", "quoin.dev/server/...",
	"quoin.dev/ctl/...", "quoin.dev/utl/...", "quoin.dev/proxy/...", "quoin.dev/backup/...",
}

// unreleasedAPI lists the public packages that were added since the latest release. Their names become a promise with the next one.
var unreleasedAPI = []string{
	"quoin.dev/pkg/input",           // all programs share it
	"quoin.dev/pkg/input/inputflag", // the tools share it
	"quoin.dev/server/overload",     // the proxy module imports it
	"quoin.dev/pkg/plain",           // three modules share it, so it cannot be internal
	"quoin.dev/pkg/scrape",          // likewise
}

// named returns the lines of tools/apinames, each behind the path of its package.
func named(text string) map[string]bool {
	lines, path := map[string]bool{}, ""
	for line := range strings.Lines(text) {
		name, indented := strings.CutPrefix(strings.TrimSuffix(line, "\n"), "\t")
		if !indented {
			path, name = name, ""
		}
		lines[path+": "+name] = true
	}
	return lines
}

// TestPublicAPI checks that a program written against a release still compiles, and that no package becomes public by accident.
func TestPublicAPI(t *testing.T) {
	released, err := os.ReadFile(releasedFile)
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("go", append([]string{"run", "./tools/apinames", "-resolve"}, library...)...)
	cmd.Dir, cmd.Stderr = root, os.Stderr
	now, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}
	before, after := named(string(released)), named(string(now))
	if len(before) < 6000 {
		t.Fatalf("%s has %d names", releasedFile, len(before))
	}
	for name := range before {
		if !after[name] {
			t.Errorf("a released name was removed or changed: %s", name)
		}
	}
	for name := range after {
		if path, isPackage := strings.CutSuffix(name, ": "); isPackage && !before[name] && !slices.Contains(unreleasedAPI, path) {
			t.Errorf("%s is a new public package: move it below internal, or add it to unreleasedAPI if programs are meant to import it", path)
		}
	}
}

func TestDocumentsAreOfThisVersion(t *testing.T) {
	minor := version.Product[:strings.LastIndexByte(version.Product, '.')]
	for _, c := range []struct{ file, text, remedy string }{
		{"SECURITY.md", "\n| " + minor + " | yes", "list it as supported"},
		{"CHANGELOG.md", "\n## " + minor + ".", "add its section"},
		{"docs/console-overview.png", "Software\x00quoin " + minor + ".", "run `go test ./e2e/console -run TestThreeMembers -update`"},
	} {
		content, err := os.ReadFile(filepath.Join(root, c.file))
		if err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(string(content), c.text) {
			t.Errorf("%s is not of version %s; %s", c.file, minor, c.remedy)
		}
	}
}
