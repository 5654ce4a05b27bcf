package datadir

import (
	"io/fs"
	"path/filepath"
	"slices"

	"go.uber.org/zap"

	"quoin.dev/pkg/damage"
	"quoin.dev/pkg/vfs"

	"quoin.dev/storage/wal"
)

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

// readLog reads the WAL. It ignores damage in segments that only precede the newest snapshot, since they could have been purged.
func (s *survey) readLog() error {
	first := s.readSegments()
	found := s.damageInLog(first)
	if found == nil {
		return first
	}
	all := s.segments()
	for next := found; next != nil; {
		hidden := max(len(s.obsolete)+1, slices.Index(all, next.Path))
		if hidden >= len(all) {
			break
		}
		s.obsolete = all[:hidden]
		err := s.readSegments()
		if err == nil {
			s.inObsolete = found
			return nil
		}
		next = s.damageInLog(err)
	}
	s.obsolete, s.marks, s.from, s.log, s.snapshotLost = nil, nil, wal.Mark{}, nil, false
	return first
}

// segments returns the paths of the WAL's segments, oldest first.
func (s *survey) segments() (paths []string) {
	entries, _ := s.walFS.ReadDir(s.cfg.WALPath())
	for _, e := range entries {
		if wal.IsSegment(e.Name()) {
			paths = append(paths, filepath.Join(s.cfg.WALPath(), e.Name()))
		}
	}
	return paths
}

// dropObsolete moves the segments that the survey ignored aside, and returns the damage in them. The member starts in any case.
func (d *Dir) dropObsolete() *damage.Error {
	found := d.found.inObsolete
	if found == nil {
		return nil
	}
	err := d.Aside.Admit(found)
	if err == nil {
		err = d.Aside.Keep(found, d.WALOptions.FS, d.found.obsolete...)
	}
	if err != nil {
		d.Logger.Warn("ignoring damage in WAL segments that are no longer needed", zap.Error(err))
		return nil
	}
	return found
}
