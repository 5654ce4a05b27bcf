package rebuild

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestRemovesOnlyAbandonedDirectories(t *testing.T) {
	parent := t.TempDir()
	for _, name := range []string{prefix + "killed", "foreign"} {
		dir := filepath.Join(parent, name)
		if err := errors.Join(os.MkdirAll(filepath.Join(dir, filesName), 0o700), os.WriteFile(filepath.Join(dir, lockName), nil, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	err := WithWorkDir(parent, func(inUse string) error {
		return WithWorkDir(parent, func(string) error { return os.WriteFile(filepath.Join(inUse, "db"), nil, 0o600) })
	})
	if left, _ := os.ReadDir(parent); err != nil || len(left) != 1 || left[0].Name() != "foreign" {
		t.Errorf("left %v, %v", left, err)
	}
}
