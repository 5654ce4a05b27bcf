package objstore

import (
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"quoin.dev/pkg/vfs"
	"quoin.dev/pkg/vfs/vfstest"
)

func storeOn(fsys vfs.FS) Store {
	return &store{backend: directory{fsys, "/backups"}, location: "/backups"}
}

// read is for stores in memory, which cannot be listed.
func read(t *testing.T, s Store, name string) (string, error) {
	r, err := s.Get(t.Context(), name)
	if err != nil {
		return "", err
	}
	defer r.Close()
	data, err := io.ReadAll(r)
	return string(data), err
}

func TestDirectoryIsCreatedByPutAndPrivate(t *testing.T) {
	root := filepath.Join(t.TempDir(), "new")
	s := target{base: "file:///" + strings.TrimPrefix(filepath.ToSlash(root), "/")}.open(t, "")
	wantList(t, s, "d/", nil)
	_, err := os.Stat(root)
	wantError(t, err, fs.ErrNotExist)
	check(t, put(t, s, "d/a"))
	for name, want := range map[string]fs.FileMode{".": 0o700, "d": 0o700, "d/a": 0o600} {
		info, err := os.Stat(filepath.Join(root, name))
		check(t, err)
		if info.Mode().Perm() != want && runtime.GOOS != "windows" {
			t.Errorf("%s has mode %v, want %v", name, info.Mode(), want)
		}
	}
}

func TestDirectorySurvivesPowerLoss(t *testing.T) {
	disk := vfstest.NewMem()
	check(t, put(t, storeOn(disk), "d/e/a"))
	if got, err := read(t, storeOn(disk.PowerCut(nil)), "d/e/a"); err != nil || got != "data" {
		t.Errorf("got %q, %v", got, err)
	}
	check(t, storeOn(disk).Delete(t.Context(), "d/e/a"))
	_, err := read(t, storeOn(disk.PowerCut(nil)), "d/e/a")
	wantError(t, err, ErrNotFound)
}

func TestDirectoryFaults(t *testing.T) {
	for _, op := range []vfstest.Op{vfstest.OpMkdir, vfstest.OpOpen, vfstest.OpWrite, vfstest.OpSync, vfstest.OpClose, vfstest.OpRename} {
		for errno, want := range map[error]error{syscall.ENOSPC: ErrFull, syscall.EDQUOT: ErrFull, syscall.EROFS: ErrDenied, fs.ErrPermission: ErrDenied} {
			disk := vfstest.NewMem()
			s := storeOn(vfstest.NewFault(disk, vfstest.Rule{Op: op, Err: errno}))
			wantError(t, s.Put(t.Context(), "d/a", io.LimitReader(endless, writeBytes+1)), want)
			_, err := read(t, storeOn(disk), "d/a")
			wantError(t, err, ErrNotFound)
			wantList(t, s, tempDir+"/", nil)
		}
	}
	// The full disk of the source is not the store's.
	wantError(t, storeOn(vfstest.NewMem()).Put(t.Context(), "a", after(1, func() error { return syscall.ENOSPC })), syscall.ENOSPC)
}

func TestDirectoryListToleratesDeletes(t *testing.T) {
	root := t.TempDir()
	s := target{base: root}.open(t, "")
	for _, name := range []string{"d/a", "d/b", "d/e/c"} {
		check(t, put(t, s, name))
	}
	check(t, s.List(t.Context(), "d/", func(Object) { check(t, os.RemoveAll(filepath.Join(root, "d"))) }))
}

func TestDirectoryRemovesOnlyAbandonedFiles(t *testing.T) {
	root := t.TempDir()
	s, temp := target{base: root}.open(t, ""), filepath.Join(root, tempDir)
	check(t, s.Put(t.Context(), "d/slow", after(1, func() error {
		check(t, os.WriteFile(filepath.Join(temp, "abandoned"), nil, 0o600))
		entries, err := os.ReadDir(temp)
		check(t, err)
		for _, entry := range entries {
			check(t, os.Chtimes(filepath.Join(temp, entry.Name()), time.Time{}, time.Now().Add(-2*abandonedAge)))
		}
		check(t, os.WriteFile(filepath.Join(temp, "recent"), nil, 0o600))
		check(t, put(t, s, "d/a"))
		wantList(t, s, "d/", map[string]int64{"d/a": 4})
		return io.EOF
	})))
	wantList(t, s, tempDir+"/", map[string]int64{tempDir + "/recent": 0})
}
