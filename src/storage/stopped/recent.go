package stopped

import (
	"errors"
	"path/filepath"
	"slices"

	"quoin.dev/storage/snap"
	"quoin.dev/storage/wal"
)

// readRecent is a shortcut for ReadLog that skips the segments before the newest snapshot, of which there may be gigabytes. It returns
// false if anything is unusual.
func (f *Files) readRecent() bool {
	for _, from := range f.newestSnapshots() {
		p, err := wal.ReadPreview(f.WALDir, from, f.WALOptions())
		if errors.Is(err, wal.ErrMarkNotFound) {
			continue
		}
		if err != nil || slices.ContainsFunc(p.Marks, func(m wal.Mark) bool { return m.Index > from.Index }) {
			return false
		}
		if ok, _ := f.HasSnapshotFile(from); !ok {
			return false
		}
		f.Preview, f.From, f.Log, f.Marks = p, from, p.Contents, p.Marks
		return true
	}
	return false
}

// newestSnapshots returns the positions of the two newest .snap files, newest first. The member may have stopped before it recorded
// the newer one in the WAL. The empty state counts as the oldest.
func (f *Files) newestSnapshots() (marks []wal.Mark) {
	entries, _ := f.FS.ReadDir(f.SnapDir) // ReadLog deals with all errors
	for _, e := range slices.Backward(entries) {
		if filepath.Ext(e.Name()) != ".snap" {
			continue
		}
		snapshot, err := snap.ReadFile(f.FS, filepath.Join(f.SnapDir, e.Name()))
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

// ReadOlderMarks completes Marks, if Read has skipped the segments before From.
func (f *Files) ReadOlderMarks() {
	if f.Preview == nil {
		return
	}
	whole := *f
	_ = whole.ReadLog() // after an error there are no marks to go back to
	f.Preview, f.Marks, f.Obsolete = nil, whole.Marks, whole.Obsolete
}
