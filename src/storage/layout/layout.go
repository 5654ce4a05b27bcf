// Package layout names the files of a data directory, and reads and writes its marker files.
//
// The names are a storage format: other releases read them, and etcd ignores those that it does not know. Packages wal, snap and
// backend name the files of their own formats in WAL and Snap.
package layout

import "path/filepath"

// Names in the data directory. A prefix is followed by a time.
const (
	Member        = "member"          // the member's state
	Fixtures      = "fixtures"        // self-signed certificates
	Pause         = "pause"           // locked while quoinutl needs the member to close its files
	V2Keys        = "v2-keys.json"    // written by the operator: the output of `quoinutl export-v2`
	FromBackup    = "from-backup"     // a data directory that is being restored; it counts once its Member is moved up
	RemovedPrefix = "member.removed-" // the former Member of a removed member
	CopyPrefix    = "before-recover-" // a copy of the data directory from before `quoinutl recover`
)

// Names in Member, other than markers.
const (
	Snap    = "snap"    // the database and the snapshots
	WAL     = "wal"     // the WAL, unless --wal-dir is set
	Damaged = "damaged" // a directory for each repair, with the files that it replaced
)

// Names in Snap. All but DB have a prefix that makes a member delete them at startup.
const (
	DB       = "db"
	Download = "tmp-repair.part" // a peer's database, during a repair
)

// MemberDir returns the path of Member.
func MemberDir(dataDir string) string { return filepath.Join(dataDir, Member) }

// SnapDir returns the path of Snap.
func SnapDir(dataDir string) string { return filepath.Join(dataDir, Member, Snap) }

// WALDir returns the default path of the WAL.
func WALDir(dataDir string) string { return filepath.Join(dataDir, Member, WAL) }

// DBPath returns the path of the database.
func DBPath(dataDir string) string { return filepath.Join(dataDir, Member, Snap, DB) }
