package stopped

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"

	"quoin.dev/pkg/damage"
	"quoin.dev/pkg/vfs"
	"quoin.dev/storage/wal"
)

// ReadLog reads only the WAL, and checks all its segments. It ignores damage in those that only precede the newest snapshot, since
// they could have been purged.
func (f *Files) ReadLog() error {
	first := f.readSegments()
	found := f.DamageInLog(first)
	if found == nil {
		return first
	}
	all := f.Segments()
	for next := found; next != nil; {
		hidden := max(len(f.Obsolete)+1, slices.Index(all, next.Path))
		if hidden >= len(all) {
			break
		}
		f.Obsolete = all[:hidden]
		err := f.readSegments()
		if err == nil {
			f.InObsolete = found
			return nil
		}
		next = f.DamageInLog(err)
	}
	f.Obsolete, f.Marks, f.From, f.Log, f.SnapshotLost = nil, nil, wal.Mark{}, nil, false
	return first
}

// DamageInLog returns the damage of the WAL that err reports, or nil.
func (f *Files) DamageInLog(err error) *damage.Error {
	if found := damage.As(damage.In(f.WALDir, err)); found != nil && found.Kind == damage.WAL {
		return found
	}
	if errors.Is(err, wal.ErrMissingSegment) || errors.Is(err, wal.ErrMarkNotFound) {
		return &damage.Error{Kind: damage.WAL, Path: f.WALDir, Err: err}
	}
	return nil
}

// Segments returns the paths of the WAL's segments, oldest first.
func (f *Files) Segments() (paths []string) {
	entries, _ := f.WALFS.ReadDir(f.WALDir)
	for _, e := range entries {
		if wal.IsSegment(e.Name()) {
			paths = append(paths, filepath.Join(f.WALDir, e.Name()))
		}
	}
	return paths
}

// WALOptions returns the options with which the log was read. They hide the files that were ignored.
func (f *Files) WALOptions() wal.Options {
	hidden := f.Obsolete
	if f.Short {
		hidden = append(slices.Clone(hidden), f.SyncedPath())
	}
	return wal.Options{FS: hiding{f.WALFS, hidden}}
}

// hiding shows a directory as if some files had been purged.
type hiding struct {
	vfs.FS
	paths []string
}

func (h hiding) ReadDir(dir string) ([]fs.DirEntry, error) {
	entries, err := h.FS.ReadDir(dir)
	return slices.DeleteFunc(entries, func(e fs.DirEntry) bool { return slices.Contains(h.paths, filepath.Join(dir, e.Name())) }), err
}

func (h hiding) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	if slices.Contains(h.paths, name) {
		return nil, fs.ErrNotExist
	}
	return h.FS.OpenFile(name, flag, perm)
}
