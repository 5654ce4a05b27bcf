//go:build unix

package vfs

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

func TestExplainAccess(t *testing.T) {
	dir, uid, gid := t.TempDir(), os.Geteuid(), os.Getegid()
	if err := os.Chmod(dir, 0o750); err != nil {
		t.Fatal(err)
	}
	missing, user := filepath.Join(dir, "a", "b"), fmt.Sprintf("runs as UID %d and GID %d", uid, gid)
	remedy := []string{
		user, fmt.Sprintf("%s has owner %d:", dir, uid), "mode 0750", fmt.Sprintf("chown -R %d:%d", uid, gid), fmt.Sprintf("fsGroup: %d`", gid),
	}
	for cause, parts := range map[error][]string{
		&fs.PathError{Op: "mkdir", Path: missing, Err: syscall.EACCES}:          remedy,
		&os.LinkError{Op: "rename", Old: "a", New: missing, Err: syscall.EPERM}: remedy,
		&fs.PathError{Op: "mkdir", Path: missing, Err: syscall.EROFS}:           {user, "Mount a writable volume"},
	} {
		err := ExplainAccess(fmt.Errorf("create: %w", cause))
		if !errors.Is(err, cause) {
			t.Errorf("%v does not wrap its cause", err)
		}
		for _, part := range append(parts, "create: "+cause.Error()+". ") {
			if !strings.Contains(err.Error(), part) {
				t.Errorf("%v lacks %q", err, part)
			}
		}
		if wrapped := fmt.Errorf("start: %w", err); ExplainAccess(wrapped) != wrapped {
			t.Errorf("%v gets advice twice", err)
		}
	}
	for _, other := range []error{nil, os.NewSyscallError("bind", syscall.EACCES), &fs.PathError{Op: "open", Path: missing, Err: syscall.ENOENT}} {
		if got := ExplainAccess(other); got != other {
			t.Errorf("%v becomes %v", other, got)
		}
	}
}
