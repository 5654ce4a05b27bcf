package wal

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"quoin.dev/pkg/vfs"
)

const segmentSuffix = ".wal"

// segment is one file of the log. seq is its sequence number. first is the first entry index that no earlier segment holds. An
// entry that overwrites older ones can have a lower index.
type segment struct {
	path       string
	seq, first uint64
}

func segmentPath(dir string, seq, first uint64) string {
	return filepath.Join(dir, fmt.Sprintf("%016x-%016x%s", seq, first, segmentSuffix))
}

// parseSegment accepts exactly the names that segmentPath makes.
func parseSegment(dir, name string) (segment, bool) {
	var s segment
	if _, err := fmt.Sscanf(name, "%16x-%16x"+segmentSuffix, &s.seq, &s.first); err != nil {
		return segment{}, false
	}
	s.path = segmentPath(dir, s.seq, s.first)
	return s, filepath.Base(s.path) == name
}

// IsSegment reports whether name, without a directory, is that of a segment.
func IsSegment(name string) bool {
	_, ok := parseSegment("", name)
	return ok
}

// Exists reports whether dir holds a log. An interrupted Create does not count.
func Exists(dir string, fsys vfs.FS) bool {
	segments, err := listSegments(dir, fsys)
	return err == nil && len(segments) > 0
}

// listSegments returns the segments of dir in order. It does not check for gaps.
func listSegments(dir string, fsys vfs.FS) ([]segment, error) {
	entries, err := fsys.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var out []segment
	for _, e := range entries {
		if s, ok := parseSegment(dir, e.Name()); ok {
			out = append(out, s) // names sort like sequence numbers
		}
	}
	return out, nil
}

// withSegments calls read with the segments that hold a mark and the entries after it.
//
// A mark usually follows the entry at its index. But if a crash interrupted the installation of a received snapshot, the log may
// reach that index segments later. So if read does not find the mark, it is called again with all segments.
func withSegments(dir string, fsys vfs.FS, from Mark, read func([]segment) error) error {
	segments, err := segmentsFrom(dir, fsys, from.Index)
	if err != nil {
		return err
	}
	if err = read(segments); !errors.Is(err, ErrMarkNotFound) {
		return err
	}
	all, listErr := listSegments(dir, fsys)
	if listErr != nil || len(all) <= len(segments) {
		return err
	}
	if all, err = contiguous(all); err != nil {
		return err
	}
	return read(all)
}

// segmentsFrom returns the segments to read for entries after index: the last one that starts at or before it, and all
// that follow without a hole.
func segmentsFrom(dir string, fsys vfs.FS, index uint64) ([]segment, error) {
	all, err := listSegments(dir, fsys)
	if errors.Is(err, fs.ErrNotExist) || err == nil && len(all) == 0 {
		return nil, fmt.Errorf("%w in %s", ErrNotFound, dir)
	}
	if err != nil {
		return nil, fmt.Errorf("wal: list segments: %w", err)
	}
	start := 0
	for i, s := range all {
		if s.first <= index {
			start = i
		}
	}
	if all[start].first > index {
		return nil, missing(ErrMissingSegment, filepath.Clean(dir), "the oldest one, %s, starts after index %d", all[start].path, index)
	}
	return contiguous(all[start:])
}

func contiguous(segments []segment) ([]segment, error) {
	for i, s := range segments[1:] {
		if want := segments[0].seq + uint64(i) + 1; s.seq != want {
			return nil, missing(ErrMissingSegment, filepath.Dir(s.path), "%s follows %s; put segments %d to %d back if you have them",
				s.path, segments[i].path, want, s.seq-1)
		}
	}
	return slices.Clip(segments), nil
}
