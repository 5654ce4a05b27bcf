package wal

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"

	"quoin.dev/pkg/vfs"
)

// Scrub reads all synced records from the disk, including those of released segments, which etcd and a Reader use. It returns a
// *damage.Error for the first damage. It blocks no writer. pace is called before each read, and its error ends the pass.
func (w *WAL) Scrub(pace func(bytes int) error) error {
	synced := w.syncedPosition()
	segments, err := w.segmentsThrough(synced.seq)
	if errors.Is(err, ErrMissingSegment) {
		segments, err = w.segmentsThrough(synced.seq) // a listing is not atomic, and Purge may have run
	}
	if err != nil {
		return err
	}
	var stopped error
	for len(segments) > 0 {
		s := newScanner(w.options.FS, segments, synced)
		s.open = func(path string) (vfs.File, error) {
			f, err := vfs.OpenUncached(w.options.FS, path)
			return pacedFile{f, pace, &stopped}, err
		}
		err := s.verify()
		if stopped != nil {
			return stopped
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		segments = segments[s.current+1:] // purged meanwhile
	}
	return nil
}

func (w *WAL) segmentsThrough(seq uint64) ([]segment, error) {
	segments, err := listSegments(w.dir, w.options.FS)
	if err != nil {
		return nil, fmt.Errorf("wal: list segments: %w", err)
	}
	if segments = slices.DeleteFunc(segments, func(s segment) bool { return s.seq > seq }); len(segments) == 0 {
		return nil, nil
	}
	return contiguous(segments)
}

// verify reads and decodes all records, and closes the scanner.
func (s *scanner) verify() error {
	defer s.close()
	for {
		typ, data, err := s.next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		var r Record
		if err := r.decode(typ, data); err != nil {
			return s.damage("%v", err)
		}
	}
}

// pacedFile keeps the error of pace apart, because the scanner takes a failed read for damage.
type pacedFile struct {
	vfs.File
	pace    func(bytes int) error
	stopped *error
}

func (f pacedFile) Read(p []byte) (int, error) {
	p = p[:min(len(p), scrubReadBytes)]
	if err := f.pace(len(p)); err != nil {
		*f.stopped = err
		return 0, err
	}
	return f.File.Read(p)
}

// scrubReadBytes is small, because a direct read of the newest segment delays writes to it.
const scrubReadBytes = 64 << 10

// ErrNoSpace means that Cut could not allocate a segment. The WAL remains usable.
var ErrNoSpace = errors.New("wal: no space for a new segment")

// Cut syncs and starts a new segment, and returns the index at which that begins. A snapshot at that index or later makes all earlier
// segments obsolete. Errors other than ErrNoSpace are final like those of Append. It preallocates no further segment, because that snapshot
// may need the space.
func (w *WAL) Cut() (first uint64, err error) {
	w.writing.Lock()
	defer w.writing.Unlock()
	if err := w.sync(); err != nil {
		return 0, err
	}
	next := w.spare.take()
	if next.noSpace {
		return 0, fmt.Errorf("%w: %w", ErrNoSpace, next.err)
	}
	if err := w.cut(next, w.head); err != nil {
		return 0, w.fail(err)
	}
	w.noteSynced()
	return w.last + 1, nil
}

// Marked reports whether this process has written a mark that is committed, and whose index is at least minIndex.
func (w *WAL) Marked(minIndex uint64) bool {
	w.writing.Lock()
	defer w.writing.Unlock()
	return w.hasMarked(minIndex)
}

func (w *WAL) hasMarked(minIndex uint64) bool {
	return w.marked.index >= minIndex && w.marked.index <= w.state.commit
}

// Obsolete releases and returns the segments, oldest first, that precede the one in which a restart from the newest mark begins.
// It returns none unless this process has written that mark, the mark is committed, and its index is at least minIndex. Remove them in
// order, so that a crash leaves no hole.
func (w *WAL) Obsolete(minIndex uint64) ([]string, error) {
	w.writing.Lock()
	mark, usable := w.marked, w.hasMarked(minIndex)
	err := w.sync() // the commit index is not synced by itself
	w.writing.Unlock()
	if err != nil || !usable {
		return nil, err
	}
	segments, err := listSegments(w.dir, w.options.FS)
	if err != nil {
		return nil, fmt.Errorf("wal: list segments: %w", err)
	}
	var paths []string
	for i := 1; i < len(segments) && segments[i].seq <= mark.seq; i++ {
		for segments[i].first <= mark.index && len(paths) < i {
			paths = append(paths, segments[len(paths)].path)
		}
	}
	return paths, w.releaseAll(paths)
}

func (w *WAL) releaseAll(paths []string) error {
	w.holding.Lock()
	free := 0
	for free < len(w.held) && slices.Contains(paths, w.held[free].path) {
		free++
	}
	released := w.held[:free]
	w.held = w.held[free:]
	w.holding.Unlock()
	return closeAll(released)
}

// markPlace is the index of a mark and the segment that holds its record.
type markPlace struct{ index, seq uint64 }
