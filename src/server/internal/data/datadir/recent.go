package datadir

import (
	"errors"
	"path/filepath"
	"slices"

	"quoin.dev/storage/snap"
	"quoin.dev/storage/wal"
)

// readRecent is a shortcut for readLog that skips the segments before the newest snapshot, of which there may be gigabytes. It returns
// false if anything is unusual.
func (s *survey) readRecent() bool {
	for _, from := range s.newestSnapshots() {
		p, err := wal.ReadPreview(s.cfg.WALPath(), from, s.walOptions())
		if errors.Is(err, wal.ErrMarkNotFound) {
			continue
		}
		if err != nil || slices.ContainsFunc(p.Marks, func(m wal.Mark) bool { return m.Index > from.Index }) {
			return false
		}
		if ok, _ := s.hasSnapshotFile(from); !ok {
			return false
		}
		s.preview, s.from, s.log, s.marks = p, from, p.Contents, p.Marks
		return true
	}
	return false
}

// newestSnapshots returns the positions of the two newest .snap files, newest first. The member may have stopped before it recorded
// the newer one in the WAL. The empty state counts as the oldest.
func (s *survey) newestSnapshots() (marks []wal.Mark) {
	entries, _ := s.fsys.ReadDir(s.cfg.SnapDir()) // readLog deals with all errors
	for _, e := range slices.Backward(entries) {
		if filepath.Ext(e.Name()) != ".snap" {
			continue
		}
		snapshot, err := snap.ReadFile(s.fsys, filepath.Join(s.cfg.SnapDir(), e.Name()))
		if err != nil {
			return marks
		}
		meta := snapshot.GetMetadata()
		if marks = append(marks, wal.Mark{Index: meta.GetIndex(), Term: meta.GetTerm(), ConfState: meta.GetConfState()}); len(marks) == 2 {
			return marks
		}
	}
	return append(marks, wal.Mark{})
}

// readOlderMarks completes s.marks after readRecent.
func (s *survey) readOlderMarks() {
	if s.preview == nil {
		return
	}
	whole := *s
	_ = whole.readLog() // after an error there are no marks to go back to
	s.preview, s.marks, s.obsolete = nil, whole.marks, whole.obsolete
}

// openLog opens the WAL at s.from.
func (s *survey) openLog(o wal.Options) (log *wal.WAL, contents *wal.Contents, err error) {
	if err := s.dropBound(); err != nil {
		return nil, nil, err
	}
	if s.preview != nil {
		log, contents, err = s.preview.Open(o)
	} else {
		log, contents, err = wal.Open(s.cfg.WALPath(), s.from, o)
	}
	if err != nil {
		return nil, nil, err
	}
	if err := s.checkLineage(log.Position()); err != nil {
		return nil, nil, errors.Join(err, log.Close())
	}
	return log, contents, nil
}
