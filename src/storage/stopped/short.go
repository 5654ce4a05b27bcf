package stopped

import (
	"path/filepath"
	"slices"

	"quoin.dev/storage/wal"
)

// In a copy of a running member each file is from another moment, so wal.SyncedFile and the database may be ahead of the log. Such a log
// is short: intact up to its end, and exactly what the member had at an earlier time. Damage can leave a short log too. It may lack
// acknowledged entries and votes, so the caller of Read decides whether to use it.

// SyncedPath returns the path of wal.SyncedFile.
func (f *Files) SyncedPath() string { return filepath.Join(f.WALDir, wal.SyncedFile) }

// IsCopy reports whether the WAL is a copy that was taken while the member was running.
func (f *Files) IsCopy() bool { return wal.IsCopy(f.WALDir, f.WALFS) }

// AsShort returns the files with the log read regardless of the synced position, or nil if it is damaged even so.
func (f *Files) AsShort() *Files {
	short := *f
	short.Short = true
	if short.LogErr = short.ReadLog(); short.LogErr != nil {
		return nil
	}
	return &short
}

// DatabaseCopiedLater reports whether the database continues a short log, which DB.Mark must then replace. Without peers to compare
// it with, it must have the same term and the same members. alone is as for CheckParts.
func (f *Files) DatabaseCopiedLater(alone bool) bool {
	if !f.Short || f.DB.Index <= f.LastIndex() {
		return false
	}
	members := f.DB.Mark().ConfState
	if len(members.GetVoters()) > 1 && !alone {
		self, _, err := f.Identity()
		return err == nil && f.DB.hasTerm() && f.DB.Term >= f.LastTerm() && slices.Contains(idsOf(members), self)
	}
	return f.DB.Term == f.Log.HardState.GetTerm() && slices.Equal(slices.Sorted(slices.Values(idsOf(members))), f.MembersInLog())
}
