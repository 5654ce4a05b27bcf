package vfs

import (
	"errors"
	"io/fs"
	"os"
	"time"

	"golang.org/x/sys/windows"
)

// Windows can rename or remove a file only if every open handle has FILE_SHARE_DELETE. Package os does not set that flag.
// Neither do virus scanners, indexers and backup tools, which open newly written files. So this package opens files with the
// flag and retries operations that other programs block.
const (
	// sharingRetryTimeout limits the retries. A virus scan takes milliseconds, or perhaps a second for a WAL segment.
	sharingRetryTimeout  = 5 * time.Second
	sharingRetryInterval = 5 * time.Millisecond
)

// retryWhileInUse retries op while another program has the file open. Windows returns ERROR_ACCESS_DENIED if that program has
// mapped the file or is about to remove it.
func retryWhileInUse(op func() error) error {
	for deadline := time.Now().Add(sharingRetryTimeout); ; time.Sleep(sharingRetryInterval) {
		err := op()
		if !errors.Is(err, windows.ERROR_SHARING_VIOLATION) && !errors.Is(err, windows.ERROR_ACCESS_DENIED) || time.Now().After(deadline) {
			return err
		}
	}
}

var reOpenFile = windows.NewLazySystemDLL("kernel32.dll").NewProc("ReOpenFile")

// openFile opens a file with os.OpenFile, which keeps its flags, modes and errors, and then reopens it with FILE_SHARE_DELETE.
func openFile(name string, flag int, perm fs.FileMode) (f *os.File, err error) {
	f, err = os.OpenFile(name, flag, perm)
	for deadline := time.Now().Add(sharingRetryTimeout); errors.Is(err, windows.ERROR_SHARING_VIOLATION) && time.Now().Before(deadline); {
		time.Sleep(sharingRetryInterval)
		f, err = os.OpenFile(name, flag, perm)
	}
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	if !info.Mode().IsRegular() || flag&os.O_APPEND != 0 {
		return f, nil
	}
	shared, err := share(f, flag)
	if err = errors.Join(err, f.Close()); err != nil {
		return nil, &fs.PathError{Op: "open", Path: name, Err: err}
	}
	return shared, nil
}

// share returns a second handle of f that allows renaming and removing the file.
func share(f *os.File, flag int) (*os.File, error) {
	access := uint32(windows.GENERIC_READ)
	switch flag & (os.O_RDONLY | os.O_WRONLY | os.O_RDWR) {
	case os.O_WRONLY:
		access = windows.GENERIC_WRITE
	case os.O_RDWR:
		access |= windows.GENERIC_WRITE
	}
	const all = windows.FILE_SHARE_READ | windows.FILE_SHARE_WRITE | windows.FILE_SHARE_DELETE
	h, _, err := reOpenFile.Call(f.Fd(), uintptr(access), all, 0)
	if windows.Handle(h) == windows.InvalidHandle {
		return nil, os.NewSyscallError("ReOpenFile", err)
	}
	return os.NewFile(h, f.Name()), nil
}

// syncDir only checks that the directory exists. Windows journals directory entries itself and cannot flush a directory.
func syncDir(name string) error {
	_, err := os.Stat(name)
	return err
}

// tryLock locks one byte far past the end of the file, because Windows blocks even reads of a locked range.
func tryLock(f *os.File) error {
	farAway := windows.Overlapped{OffsetHigh: 1<<31 - 1}
	err := windows.LockFileEx(windows.Handle(f.Fd()), windows.LOCKFILE_EXCLUSIVE_LOCK|windows.LOCKFILE_FAIL_IMMEDIATELY, 0, 1, 0, &farAway)
	if errors.Is(err, windows.ERROR_LOCK_VIOLATION) {
		return ErrLocked
	}
	return err
}
