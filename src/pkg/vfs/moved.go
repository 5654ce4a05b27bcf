package vfs

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"runtime"
	"syscall"
)

// ErrGone is in the error of CheckPath if nothing has the name any more.
var ErrGone = errors.New("was deleted or moved")

// CheckPath returns an error if name no longer leads to the open file that info describes. Errors that may be temporary, such as
// I/O errors, prove nothing and are ignored. On Windows and on Mem it detects only a missing file, not a replaced one.
func CheckPath(fsys FS, name string, info fs.FileInfo) error {
	now, err := fsys.Stat(name)
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ENOTDIR), errors.Is(err, syscall.ESTALE):
		return fmt.Errorf("%s %w", name, ErrGone)
	case err == nil && runtime.GOOS != "windows" && now.Sys() != nil && !os.SameFile(info, now):
		return fmt.Errorf("%s was replaced by another file", name)
	}
	return nil
}
