package policy

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// directFileAccess matches what bypasses an injected vfs.FS. Reads may: that file system wraps the real one.
var directFileAccess = regexp.MustCompile(`\bvfs\.OS\b|\bos\.(Create|Link|Mkdir|Remove|Rename|Symlink|Truncate|WriteFile|OpenFile\(.*O_CREATE)`)

// Tests and the simulator can fail or lose only the changes that go through the file systems in member.Options.
func TestServerComponentsUseTheInjectedFileSystem(t *testing.T) {
	tree := os.DirFS(filepath.Join(root, "src"))
	err := fs.WalkDir(tree, "server/internal", func(name string, _ fs.DirEntry, err error) error {
		forTests := strings.HasSuffix(name, "_test.go") || strings.HasSuffix(path.Dir(name), "test") ||
			path.Dir(name) == "server/internal/base/transcript"
		if err != nil || path.Ext(name) != ".go" || forTests {
			return err
		}
		source, err := fs.ReadFile(tree, name)
		for i, line := range strings.Split(string(source), "\n") {
			if call := directFileAccess.FindString(line); call != "" {
				t.Errorf("src/%s:%d uses %s; use a vfs.FS that the caller passes", name, i+1, call)
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
