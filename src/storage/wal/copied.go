package wal

import (
	"errors"
	"io"
	"path/filepath"

	"quoin.dev/pkg/vfs"
)

// IsCopy reports whether dir is a copy of a log that has not been opened since, and lacks at most what a running member can have
// written while it was copied. SyncedFile may then be ahead of the segments although nothing is damaged.
//
// The stamp in SyncedFile shows a copy. So does, without one, a SyncedFile that was created after the last change of the newest segment,
// because Open creates it before it writes. IsCopy returns false where creation times are unknown.
func IsCopy(dir string, fsys vfs.FS) bool {
	s, err := scanAll(dir, fsys)
	if err != nil {
		return false
	}
	defer s.close()
	synced, newest := s.synced, s.segments[len(s.segments)-1]
	created := creationTime(filepath.Join(dir, SyncedFile))
	predates := func(path string) bool {
		info, err := fsys.Stat(path)
		return err == nil && info.Sys() != nil && info.ModTime().Before(created)
	}
	stamped := copiedWhileOpen(dir, fsys)
	if !stamped && !predates(newest.path) {
		return false
	}
	s.segments, s.synced = []segment{newest}, position{}
	for err == nil {
		_, _, err = s.next()
	}
	_, torn := errors.AsType[*tornError](err)
	if !torn && !errors.Is(err, io.EOF) {
		return false
	}
	switch {
	case newest.seq < synced.seq:
		// The segment was still in use, or else its successor must not have been deleted from the copy.
		return s.offset < s.size || stamped || predates(dir)
	case newest.seq > synced.seq || s.offset >= synced.offset:
		return true
	case s.size < synced.offset:
		return false // segments are preallocated, so this one was truncated
	case !torn && stamped:
		return true // later records may follow, if the member overtook the reader
	}
	// The last record may have been copied in part. If the synced records continue after it, that is damage.
	absent, _ := s.zeros(synced.offset-lengthBytes, synced.offset)
	return absent
}
