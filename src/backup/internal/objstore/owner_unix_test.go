//go:build unix

package objstore

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

func TestSuperuserWritesForTheDirectorysOwner(t *testing.T) {
	const service = 4321
	dir := t.TempDir()
	if err := os.Chown(dir, service, service); err != nil {
		t.Skip("needs root:", err)
	}
	s, err := Open(t.Context(), dir)
	if err == nil {
		err = s.Put(t.Context(), "a/b/c", strings.NewReader("text"))
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"a", "a/b", "a/b/c", tempDir} {
		if info, err := os.Stat(filepath.Join(dir, name)); err != nil || info.Sys().(*syscall.Stat_t).Uid != service {
			t.Errorf("%s does not belong to the service: %v", name, err)
		}
	}
}
