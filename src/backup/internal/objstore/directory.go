package objstore

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"runtime"
	"syscall"
	"time"

	"quoin.dev/pkg/vfs"
)

const (
	// tempDir, below the root, holds the files that are being written. Their writers lock them.
	tempDir = ".quoin-backup-tmp"
	// abandonedAge is the time after its last write at which an unlocked temporary file is removed. It covers the moments before the
	// lock and before the rename, and file systems without locks. Removing a file too early only fails its Put.
	abandonedAge = 5 * time.Minute

	writeBytes = 1 << 20
)

// directory stores objects as files.
type directory struct {
	fs   vfs.FS
	root string
}

func openDirectory(path string) (Store, error) {
	root, err := filepath.Abs(path)
	if err != nil {
		return nil, err
	}
	return &store{backend: directory{vfs.LenientDirs(vfs.OS()), root}, location: root}, nil
}

func (d directory) path(key string) string { return filepath.Join(d.root, filepath.FromSlash(key)) }

func (d directory) put(ctx context.Context, key string, r io.Reader) error {
	d.removeAbandoned()
	tempKey := tempDir + "/" + rand.Text()
	name, temp := d.path(key), d.path(tempKey)
	for _, file := range []string{name, temp} {
		if err := vfs.MkdirAll(d.fs, filepath.Dir(file), 0o700); err != nil {
			return err
		}
	}
	f, err := vfs.Create(d.fs, temp, 0o600)
	if err != nil {
		return err
	}
	_ = f.TryLock() // see abandonedAge
	adoptOwner(d.root, tempKey, key)
	if err = writeFile(ctx, f, r); err == nil {
		err = f.Sync()
	}
	if err = cmp.Or(err, f.Close()); err == nil {
		err = d.fs.Rename(temp, name)
	}
	if err != nil {
		_ = d.fs.Remove(temp) // or else a later put removes it
		return err
	}
	return d.fs.SyncDir(filepath.Dir(name))
}

func writeFile(ctx context.Context, f vfs.File, r io.Reader) error {
	first, last, err := firstPart(ctx, r, writeBytes)
	if err != nil {
		return err
	}
	if last {
		_, err := f.Write(first)
		return err
	}
	w := &vfs.WriteBehind{File: f, Uncached: true} // so verification reads from the disk
	_, err = sendParts(ctx, first, r, 1, func(_ context.Context, _ int, data []byte) error {
		_, err := w.Write(data)
		return err
	})
	return err
}

// removeAbandoned removes the temporary files of killed processes. It ignores errors, which must not prevent a backup.
func (d directory) removeAbandoned() {
	entries, _ := d.fs.ReadDir(d.path(tempDir))
	for _, entry := range entries {
		if info, err := entry.Info(); err != nil || time.Since(info.ModTime()) < abandonedAge {
			continue
		}
		name := d.path(tempDir + "/" + entry.Name())
		f, err := vfs.Lock(d.fs, name)
		if err == nil {
			f.Close()
		}
		if !errors.Is(err, vfs.ErrLocked) {
			_ = d.fs.Remove(name)
		}
	}
}

func (d directory) get(_ context.Context, key string, offsetBytes int64) (tail, error) {
	f, err := vfs.Open(d.fs, d.path(key))
	if errors.Is(err, fs.ErrNotExist) {
		return tail{}, ErrNotFound
	} else if err != nil {
		return tail{}, err
	}
	info, err := f.Stat()
	if err == nil {
		_, err = f.Seek(offsetBytes, io.SeekStart)
	}
	if err != nil {
		f.Close()
		return tail{}, err
	}
	return tail{f, offsetBytes, info.Size()}, nil
}

func (d directory) list(ctx context.Context, prefix, _ string, fn func(string, int64) bool) error {
	var failure error
	err := d.scan(ctx, prefix, func(key string) {
		if info, err := d.fs.Stat(d.path(key)); err != nil {
			failure = cmp.Or(failure, vfs.IgnoreNotExist(err)) // it may have been deleted meanwhile
		} else if ctx.Err() == nil {
			fn(key, info.Size())
		}
	})
	return cmp.Or(err, failure)
}

// delete syncs the directory, so that a power loss cannot bring back a manifest whose object was deleted after it.
func (d directory) delete(_ context.Context, key string) error {
	if err := d.fs.Remove(d.path(key)); err != nil {
		return vfs.IgnoreNotExist(err)
	}
	return d.fs.SyncDir(filepath.Dir(d.path(key)))
}

func (d directory) explain(err error) error {
	switch {
	case isFull(err):
		return fmt.Errorf("%w; free space or raise the quota", ErrFull)
	case errors.Is(err, fs.ErrPermission), errors.Is(err, syscall.EROFS):
		return fmt.Errorf("%w: %v", ErrDenied, vfs.ExplainAccess(err))
	case errors.Is(err, syscall.ENOTDIR):
		return fmt.Errorf("%w (%v); specify a directory", ErrNoBucket, err)
	}
	return err
}

func isFull(err error) bool {
	errno, _ := errors.AsType[syscall.Errno](err)
	const handleDiskFull, diskFull, diskQuotaExceeded = 39, 112, 1295 // Windows system error codes
	return errno == syscall.ENOSPC || errno == syscall.EDQUOT ||
		runtime.GOOS == "windows" && (errno == handleDiskFull || errno == diskFull || errno == diskQuotaExceeded)
}
