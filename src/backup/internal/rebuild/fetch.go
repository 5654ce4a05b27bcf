package rebuild

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"quoin.dev/pkg/human"
	"quoin.dev/pkg/vfs"
	"quoin.dev/storage/backend"
)

// Fetch writes a snapshot file. The file must not exist, and gets its name only when it is complete.
func (j *Job) Fetch(ctx context.Context, name string) error {
	if err := checkAbsent(name); err != nil {
		return err
	}
	if err := j.prepare(ctx); err != nil {
		return err
	}
	return WithWorkDir(filepath.Dir(name), func(dir string) error {
		path := filepath.Join(dir, "db")
		b, err := j.database(ctx, path)
		if err != nil {
			return err
		}
		if j.Plan.Revision > j.Plan.Copy.Last {
			// The full copy's raft position no longer describes the rows. The first term marks a database that no log has produced, as
			// after a restore. Otherwise a salvage would apply the entries of the increments again.
			b.CommitNewLog(backend.Applied{Index: 1, Term: 1})
			err = b.Flush()
		}
		size := b.Size()
		if err := errors.Join(err, b.Close()); err != nil {
			return err
		}
		if err := j.appendChecksum(path, size); err != nil {
			return err
		}
		if err := publish(path, name); err != nil {
			return err
		}
		return vfs.LenientDirs(vfs.OS()).SyncDir(filepath.Dir(name))
	})
}

func checkAbsent(name string) error {
	_, err := os.Lstat(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return fmt.Errorf("%s already exists: choose another file name", name)
}

// publish gives a file a name that nothing has. A link cannot replace a file, but some file systems have no links.
func publish(path, name string) error {
	if os.Link(path, name) == nil {
		return nil
	}
	if err := checkAbsent(name); err != nil {
		return err
	}
	return os.Rename(path, name)
}

// appendChecksum turns a database of the given size into a snapshot. bbolt may have made the file longer than that.
func (j *Job) appendChecksum(path string, size int64) (err error) {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if err := f.Truncate(size); err != nil {
		return err
	}
	step, sum := human.StartProgress(j.Log, "computing the checksum", size), sha256.New()
	defer step.Stop()
	if _, err := io.Copy(io.MultiWriter(sum, step), f); err != nil {
		return err
	}
	if _, err := f.Write(sum.Sum(nil)); err != nil {
		return err
	}
	return f.Sync()
}
