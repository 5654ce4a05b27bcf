// Package stopped reads the files of a stopped member without changing them: which database it starts with, from which snapshot it
// replays its log, and whether the two belong together.
//
// A starting member, --check-config and quoinutl all use it, so that they agree on what a directory holds. What to do about a finding
// is their decision.
package stopped

import (
	"cmp"
	"errors"
	"io/fs"
	"path/filepath"
	"time"

	"quoin.dev/pkg/damage"
	"quoin.dev/pkg/vfs"
	"quoin.dev/storage/backend"
	"quoin.dev/storage/layout"
	"quoin.dev/storage/snap"
	"quoin.dev/storage/wal"
)

// Files is what a member has on disk. Set the first group of fields, and call Read. After an error, the other fields hold what could
// be read.
type Files struct {
	SnapDir, WALDir string
	FS, WALFS       vfs.FS        // of those directories; the database is always read through the operating system
	LockWait        time.Duration // for the database; 0 is the backend's default
	AllSegments     bool          // are checked, also those that a start does not need

	// DB is the database with which the member starts. That is a received one if the member stopped before it moved that into place.
	DB Database
	// OwnUnsealed is Database.Unsealed of the file that is in place. A received database tells only who sent it.
	OwnUnsealed bool

	HasLog  bool
	Marks   []wal.Mark    // from which the log may be replayed, oldest first
	From    wal.Mark      // the chosen one
	Log     *wal.Contents // after From
	LogErr  error         // why there is no Log
	Preview *wal.Preview  // of Log; while it is set, Marks is incomplete: see ReadOlderMarks
	// SnapshotLost means that From has no readable .snap file.
	SnapshotLost bool
	// Obsolete are the oldest segments, which are ignored because of the damage InObsolete.
	Obsolete   []string
	InObsolete *damage.Error
	Short      bool // see AsShort
	Dropped    bool // see DropRequests
}

// At returns the files in two directories of the operating system's file system, not yet read.
func At(snapDir, walDir string) *Files {
	return &Files{SnapDir: snapDir, WALDir: walDir, FS: vfs.OS(), WALFS: vfs.OS()}
}

// Read reads the database and the log. Either may be missing. It verifies only the database pages that it needs, so damage can cause
// any error. If the database is in use, the error wraps backend.ErrLocked.
//
// If the log is unreadable or ends before the database, Read calls usableShort. That returns the result of AsShort if the caller can
// continue with it, and otherwise nil.
func (f *Files) Read(usableShort func() *Files) (err error) {
	var dbErr error
	if f.DB, dbErr = ReadDatabase(filepath.Join(f.SnapDir, layout.DB), f.LockWait); errors.Is(dbErr, backend.ErrLocked) {
		return dbErr // another process is writing the log
	}
	f.OwnUnsealed = f.DB.Unsealed
	if f.HasLog, err = HasLog(f.WALDir, f.WALFS); err != nil {
		return err
	}
	if !f.HasLog {
		return dbErr
	}
	if f.AllSegments || !f.readRecent() {
		f.LogErr = f.ReadLog()
	}
	if f.LogErr != nil || f.DB.Index > f.LastIndex() {
		if short := usableShort(); short != nil {
			*f = *short
		}
	}
	if err := cmp.Or(dbErr, f.LogErr); err != nil {
		return err
	}
	return f.preferReceived()
}

// preferReceived switches to the database that a start will move into place.
func (f *Files) preferReceived() (err error) {
	if f.DB.Index >= f.From.Index {
		return nil
	}
	received := snap.ReceivedPath(f.SnapDir, f.From.Index)
	if _, err := f.FS.Stat(received); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	f.DB, err = ReadDatabase(received, f.LockWait)
	return err
}
