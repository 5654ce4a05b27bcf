package stopped

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"io"
	"io/fs"
	"os"
	"slices"
	"time"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/mvccpb"
	"quoin.dev/pkg/damage"

	"quoin.dev/storage/backend"
	"quoin.dev/storage/schema"
	"quoin.dev/storage/state/legacy"
	"quoin.dev/storage/state/membership"
	"quoin.dev/storage/wal"
)

// Database is what a database file tells about the log that produced it. A missing or empty file has index 0.
type Database struct {
	Path   string
	Exists bool // the file is there and not empty
	// Unsealed means that the file has no checksums, as after any transaction of etcd.
	Unsealed bool
	backend.Applied
	Members        []schema.Member
	Version        string // of the cluster
	StorageVersion string
	// Served means that the data went through a cluster with a leader.
	Served      bool
	AuthEnabled bool
	Alarms      []*pb.AlarmMember
	// Revision is that of the newest key row. A compaction may have deleted later ones, up to Compacted.
	Revision, Compacted int64

	removed []uint64
	newest  *mvccpb.KeyValue // the row at Revision, or nil for a tombstone
}

// ReadDatabase reads the small buckets and the newest key row. After an error only the path is set.
func ReadDatabase(path string, lockWait time.Duration) (Database, error) {
	db := Database{Path: path}
	if info, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) || err == nil && info.Mode().IsRegular() && info.Size() == 0 {
		return db, nil // etcd creates it empty
	}
	if err := backend.Peek(path, lockWait, db.read); err != nil {
		return Database{Path: path}, err
	}
	db.Exists = true
	return db, nil
}

func (db *Database) read(v *backend.View, at backend.Revision, newest []byte) (err error) {
	if err := schema.CheckStorageVersion(v); err != nil {
		return err
	}
	if db.Applied, err = v.Applied(); err != nil {
		return err
	}
	if db.Members, err = schema.Members(v); err != nil {
		return err
	}
	if db.removed, err = schema.RemovedMembers(v); err != nil {
		return err
	}
	if db.Alarms, err = schema.Alarms(v); err != nil {
		return err
	}
	compaction, err := schema.ReadCompaction(v)
	if err != nil {
		return err
	}
	db.Version, db.StorageVersion = schema.ClusterVersion(v), schema.StorageVersion(v)
	db.Unsealed = !v.Sealed()
	db.Served = newest != nil || db.Version != ""
	db.AuthEnabled = schema.AuthEnabled(v)
	db.Revision, db.Compacted = at.Main, max(compaction.Scheduled, compaction.Finished)
	if len(newest) == 0 {
		return nil
	}
	db.newest = new(mvccpb.KeyValue)
	if err := db.newest.UnmarshalVT(newest); err != nil {
		return damage.Errorf(damage.Database, "cannot decode the newest row: %w", err)
	}
	return nil
}

// Restored reports whether the database comes from a restore and has not applied an entry of any leader since. Otherwise it would
// have no data in the term before the first election.
func (db *Database) Restored() bool {
	return db.Term == membership.BootstrapTerm && db.Served && (db.hasTerm() || db.Index == uint64(len(db.Members)))
}

// hasTerm reports whether Term belongs to Index. etcd 3.4 does not store it, and after a rollback leaves an old one in place.
func (db *Database) hasTerm() bool { return db.Term != 0 && db.Version != legacy.Etcd34 }

// IDs returns every member ID that the database has seen.
func (db *Database) IDs() []uint64 {
	ids := slices.Concat(db.removed, idsOf(db.ConfState))
	for _, m := range db.Members {
		ids = append(ids, m.ID)
	}
	return ids
}

// Mark returns the database's position as a snapshot record. It has the listed members, because the stored ConfState may be that of
// the cluster before a restore.
func (db *Database) Mark() wal.Mark {
	return wal.Mark{Index: db.Index, Term: db.Term, ConfState: membership.ConfStateOf(db.Members)}
}

// IsBackup reports whether a file is the unchanged output of `snapshot save`, which ends in the SHA-256 of the rest. The size alone
// does not tell: a member that has run on such a file keeps the trailer until the file grows.
func IsBackup(path string) (bool, error) {
	const sectorBytes = 512
	f, err := os.Open(path)
	if err != nil {
		return false, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil || info.Size()%sectorBytes != sha256.Size {
		return false, err
	}
	hash := sha256.New()
	if _, err := io.CopyN(hash, f, info.Size()-sha256.Size); err != nil {
		return false, err
	}
	trailer, err := io.ReadAll(f)
	return bytes.Equal(trailer, hash.Sum(nil)), err
}
