package rebuild

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"quoin.dev/pkg/vfs"
)

// This file provides private temporary directories, and removes those that killed processes have left behind.

const (
	prefix = "quoin-backup-work-"
	// The owner locks lockName and then creates filesName. So a directory with filesName and without a held lock is abandoned.
	lockName  = "lock"
	filesName = "files"
)

// DefaultWorkDir returns the system's temporary directory, but prefers /var/tmp to /tmp, which is often kept in memory.
func DefaultWorkDir() string {
	if _, err := os.Stat("/var/tmp"); err == nil && os.Getenv("TMPDIR") == "" {
		return "/var/tmp"
	}
	return os.TempDir()
}

// WithWorkDir calls fn with an empty directory below parent, and removes the directory afterwards.
func WithWorkDir(parent string, fn func(dir string) error) (err error) {
	sweepWorkDirs(parent)
	dir, err := os.MkdirTemp(parent, prefix)
	if err != nil {
		return fmt.Errorf("create a temporary directory: %w", err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	if err := os.WriteFile(filepath.Join(dir, lockName), nil, 0o600); err != nil {
		return err
	}
	lock, err := vfs.Lock(vfs.OS(), filepath.Join(dir, lockName))
	if err != nil {
		return err
	}
	files := filepath.Join(dir, filesName)
	defer func() { err = errors.Join(err, os.RemoveAll(files), lock.Close()) }()
	if err := os.Mkdir(files, 0o700); err != nil {
		return err
	}
	return fn(files)
}

// sweepWorkDirs ignores errors, since some directories belong to other users.
func sweepWorkDirs(parent string) {
	entries, _ := os.ReadDir(parent)
	for _, e := range entries {
		if !e.IsDir() || !strings.HasPrefix(e.Name(), prefix) {
			continue
		}
		dir := filepath.Join(parent, e.Name())
		_, err := os.Lstat(filepath.Join(dir, filesName))
		if info, lockErr := os.Lstat(filepath.Join(dir, lockName)); err != nil || lockErr != nil || !info.Mode().IsRegular() {
			continue
		}
		if lock, err := vfs.Lock(vfs.OS(), filepath.Join(dir, lockName)); err == nil {
			_ = lock.Close()
			_ = os.RemoveAll(dir)
		}
	}
}
