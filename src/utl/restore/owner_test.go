package restore_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"quoin.dev/pkg/vfs"
	"quoin.dev/utl/restore"
)

func TestFilesBelongToTheOwnerOfTheDirectory(t *testing.T) {
	for _, walDir := range []string{"", filepath.Join(t.TempDir(), "wal")} {
		o := options(t, golden(t))
		o.DataDir, o.WALDir = t.TempDir(), walDir
		if err := os.Chown(o.DataDir, 4321, 4322); err != nil {
			t.Skip("needs root, outside a sandbox that maps only one user:", err)
		}
		must(t, restore.Run(t.Context(), o))
		for _, dir := range []string{o.DataDir, walDir} {
			if dir == "" {
				continue
			}
			must(t, filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
				must(t, err)
				if uid, gid, _ := vfs.Owner(info); uid != 4321 || gid != 4322 {
					t.Errorf("%s belongs to %d:%d", path, uid, gid)
				}
				return nil
			}))
		}
	}
}
