package policy

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"quoin.dev/api/version"
)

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
