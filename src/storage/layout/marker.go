package layout

import (
	"errors"
	"io"
	"io/fs"
	"path/filepath"

	"quoin.dev/pkg/vfs"
)

// A Marker names a small file that records a decision. Its methods take the directory that holds it.
type Marker string

// Markers in Member.
const (
	// LastWALDir holds the absolute --wal-dir of the last start, or "default". It tells a lost WAL from a wrong flag.
	LastWALDir Marker = "wal-dir"
	// Forced records that a start has used --force-new-cluster, or has had no data for it, until a start without the flag. Otherwise
	// a forgotten flag would remove the members that were added since. It is empty.
	Forced Marker = "forced"
	// LeftQuorum holds the time, in RFC 3339, at which a supervised member stopped as part of a quorum, until it has joined again.
	LeftQuorum Marker = "left-quorum"
	// Recovered names the position at which `quoinutl recover` has left the log, in JSON.
	Recovered Marker = "recovered"
	// Forget makes the next start discard the WAL and the database. It holds a line with a CRC-32, and the member's identity in JSON.
	Forget Marker = "forget"
	// Rejoin is Forget after that start, until the leader's snapshot has arrived.
	Rejoin Marker = "rejoin"
	// RevisionAges holds the samples of periodic compaction, in JSON. Without it, the retention starts over.
	RevisionAges Marker = "revision-ages"
	// Removed holds the ID of a member that has learned of its removal.
	Removed Marker = "removed"
)

// Markers in each directory in Damaged.
const (
	Finding  Marker = "finding.txt" // describes the damage; deleted when an operator acknowledges outvoted data
	Finished Marker = "finished"    // empty; the member no longer depends on the other files
)

// Path returns the path of the marker.
func (m Marker) Path(dir string) string { return filepath.Join(dir, string(m)) }

// Exists reports whether the marker is known to exist.
func (m Marker) Exists(fsys vfs.FS, dir string) bool {
	_, err := fsys.Stat(m.Path(dir))
	return err == nil
}

// Read returns the content of the marker. The error for a missing one is fs.ErrNotExist.
func (m Marker) Read(fsys vfs.FS, dir string) ([]byte, error) { return vfs.ReadFile(fsys, m.Path(dir)) }

// Write creates or replaces the marker, atomically and durably.
func (m Marker) Write(fsys vfs.FS, dir string, data []byte) error {
	return vfs.WriteFile(fsys, m.Path(dir), m.Path(dir)+".part", 0o600, func(w io.Writer) error {
		_, err := w.Write(data)
		return err
	})
}

// Remove deletes the marker durably, if it exists.
func (m Marker) Remove(fsys vfs.FS, dir string) error {
	if err := fsys.Remove(m.Path(dir)); errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	return fsys.SyncDir(dir)
}
