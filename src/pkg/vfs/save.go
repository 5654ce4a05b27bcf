package vfs

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"time"
)

// unlockedTime is far more than a new .part file stays unlocked.
const unlockedTime = time.Minute

// Save writes the contents of r to a path that a user chose, with mode 0600, and returns their size. It is atomic and durable like
// [WriteFile], with a .part file of its own, so several processes may save to one path. It first removes the .part files of those that were
// killed. It replaces only a regular file, or a symbolic link to one, whose target it leaves alone. See also [LenientDirs].
func Save(fsys FS, path string, r io.Reader) (size int64, err error) {
	if path == "" {
		return 0, errors.New("the file name is empty")
	}
	if info, err := fsys.Stat(path); err == nil && !info.Mode().IsRegular() {
		return 0, fmt.Errorf("%s is not a regular file; specify a file to create or replace", path)
	}
	removeAbandonedParts(fsys, path)
	// No name is used twice. Where locks do not work, another process may remove this file, but cannot put its own in its place.
	part := fmt.Sprintf("%s.%d.part", path, rand.Uint64())
	f, err := fsys.OpenFile(part, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if failed, ok := errors.AsType[*fs.PathError](err); ok {
		failed.Path = path + ".part" // as etcdctl reports it
	}
	if err != nil {
		return 0, fmt.Errorf("could not open %s.part (%w)", path, err)
	}
	_ = f.TryLock()
	size, err = io.Copy(&WriteBehind{File: f, Uncached: true}, r)
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = fsys.Rename(part, path)
	}
	if err != nil {
		return size, errors.Join(err, IgnoreNotExist(fsys.Remove(part)))
	}
	return size, LenientDirs(fsys).SyncDir(filepath.Dir(path))
}

// LenientDirs wraps fsys for a destination that a user chose. Its SyncDir skips a directory that cannot be synced at all: one that
// the user may write to but not list, or one on a network file system that rejects the call.
func LenientDirs(fsys FS) FS { return lenientDirs{fsys} }

type lenientDirs struct{ FS }

func (l lenientDirs) SyncDir(name string) error {
	err := l.FS.SyncDir(name)
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EINVAL) || errors.Is(err, errors.ErrUnsupported) {
		return nil
	}
	return err
}

// removeAbandonedParts removes the .part files of path that no process has locked. A failure only leaves them there.
func removeAbandonedParts(fsys FS, path string) {
	dir, name := filepath.Split(path)
	suffix := regexp.MustCompile(`^(\.[0-9]+)?\.part$`)
	entries, _ := fsys.ReadDir(filepath.Clean(dir))
	for _, e := range entries {
		if rest, ok := strings.CutPrefix(e.Name(), name); ok && suffix.MatchString(rest) && e.Type().IsRegular() {
			removeIfAbandoned(fsys, dir+e.Name())
		}
	}
}

func removeIfAbandoned(fsys FS, part string) {
	// The owner locks the file before it writes to it, and must not find it locked.
	if info, err := fsys.Stat(part); err != nil || info.Size() == 0 && time.Since(info.ModTime()) < unlockedTime {
		return
	}
	if f, err := Lock(fsys, part); err == nil {
		_, _ = fsys.Remove(part), f.Close()
	}
}
