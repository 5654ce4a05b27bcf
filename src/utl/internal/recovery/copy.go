package recovery

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"quoin.dev/pkg/human"
	"quoin.dev/pkg/vfs"

	"quoin.dev/storage/layout"
)

const (
	copyTimeLayout = "20060102T150405Z"
	// partialSuffix marks a copy until it is complete and synced.
	partialSuffix = ".partial"
	// chunkBytes is how much is copied between two checks for an interruption.
	chunkBytes = 32 << 20
)

// A file is one file of the copy.
type file struct {
	from string
	to   string // relative to the copy
}

// copyLayout lists the directories of a copy, parents first. It is a data directory with the WAL in its default place.
var copyLayout = []string{".", layout.Member, layout.SnapDir("."), layout.WALDir(".")}

// planCopy chooses the directory of the copy and lists its files.
func (r *Recovery) planCopy() error {
	dir, to := r.chosen.dir, r.options.CopyDir
	for at := r.options.Now; r.options.CopyDir == "" && (to == "" || exists(to)); at = at.Add(time.Second) {
		// The parent of the data directory may be another file system, or that of a container.
		to = filepath.Join(dir.Data, layout.CopyPrefix+at.UTC().Format(copyTimeLayout))
	}
	if to = filepath.Clean(to); exists(to) {
		return fmt.Errorf("--copy-dir: %s exists; specify a directory to create", to)
	}
	parent, err := os.Stat(filepath.Dir(to))
	if err != nil {
		return fmt.Errorf("--copy-dir: %w", err)
	}
	r.Report.Copy = to
	for i, from := range []string{dir.member(), layout.SnapDir(dir.Data), dir.walPath()} {
		if info, err := os.Stat(from); err == nil && os.SameFile(info, parent) {
			return fmt.Errorf("--copy-dir: %s is among the member's files; choose another place", to)
		}
		if err := r.listFiles(from, copyLayout[i+1]); err != nil {
			return err
		}
	}
	return nil
}

// listFiles adds the files of one directory. It omits preallocated segments, and the record of a --wal-dir that the copy lacks.
func (r *Recovery) listFiles(from, to string) error {
	entries, err := os.ReadDir(from)
	if err != nil {
		return err
	}
	for _, e := range entries {
		path := filepath.Join(from, e.Name())
		info, err := os.Stat(path) // follows links
		if err != nil {
			return err
		}
		if info.Mode().IsRegular() && filepath.Ext(path) != ".tmp" && e.Name() != string(layout.LastWALDir) {
			r.files = append(r.files, file{path, filepath.Join(to, e.Name())})
			r.Report.CopyBytes += info.Size()
		}
	}
	return nil
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// copy creates the copy atomically. After an error or an interruption it leaves nothing behind.
func (r *Recovery) copy(ctx context.Context) error {
	// The prefix keeps removePartial away from a directory of the user's, such as backup.partial beside --copy-dir=backup.
	parent, name := filepath.Split(r.Report.Copy)
	partial := filepath.Join(parent, layout.CopyPrefix+strings.TrimPrefix(name, layout.CopyPrefix)+partialSuffix)
	err := r.removePartial(partial)
	if err == nil {
		err = r.fill(ctx, partial)
	}
	if err == nil {
		err = os.Rename(partial, r.Report.Copy)
	}
	if err == nil {
		return vfs.LenientDirs(vfs.OS()).SyncDir(filepath.Dir(partial))
	}
	_ = os.RemoveAll(partial) // the next run tries again
	if errors.Is(err, errInterrupted) {
		return err
	}
	return fmt.Errorf("copy the data: %w; nothing was changed. The copy needs %s: put it elsewhere with --copy-dir, "+
		"or skip it with --no-copy if you have one", err, human.Bytes(uint64(r.Report.CopyBytes)))
}

// removePartial deletes the incomplete copies of runs that were killed.
func (r *Recovery) removePartial(own string) error {
	entries, err := os.ReadDir(r.chosen.dir.Data)
	for _, e := range entries {
		if stale, _ := filepath.Match(layout.CopyPrefix+"*"+partialSuffix, e.Name()); stale {
			err = errors.Join(err, os.RemoveAll(filepath.Join(r.chosen.dir.Data, e.Name())))
		}
	}
	return errors.Join(err, os.RemoveAll(own))
}

func (r *Recovery) fill(ctx context.Context, dir string) error {
	owner := vfs.OwnershipOf(r.chosen.dir.member())
	files := owner.FS()
	for _, name := range copyLayout {
		if err := os.Mkdir(filepath.Join(dir, name), 0o700); err != nil {
			return err
		}
	}
	report, done := r.options.Progress("copying", r.Report.CopyBytes), int64(0)
	for _, f := range r.files {
		err := copyFile(ctx, files, f.from, filepath.Join(dir, f.to), func(n int64) {
			done += n
			report(done)
		})
		if err != nil {
			return err
		}
	}
	for _, name := range slices.Backward(copyLayout) {
		path := filepath.Join(dir, name)
		if err := errors.Join(owner.Give(path), files.SyncDir(path)); err != nil {
			return err
		}
	}
	return nil
}

func copyFile(ctx context.Context, files vfs.FS, from, to string, copied func(bytes int64)) (err error) {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := files.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, out.Close()) }()
	for w := (&vfs.WriteBehind{File: out}); ctx.Err() == nil; {
		n, err := io.CopyN(w, in, chunkBytes)
		copied(n)
		if errors.Is(err, io.EOF) {
			return out.Sync()
		} else if err != nil {
			return err
		}
	}
	return errInterrupted
}
