package datadir

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"io"
	"io/fs"
	"os"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"quoin.dev/api/mvccpb"
	"quoin.dev/pkg/damage"

	"quoin.dev/storage/backend"
	"quoin.dev/storage/schema"
	"quoin.dev/storage/state/legacy"
)

// database is what a database file tells about the log that produced it. A missing or empty file has index 0.
type database struct {
	path   string
	exists bool // the file is there and not empty
	// unsealed means that the file has no checksums, as after any transaction of etcd.
	unsealed bool
	backend.Applied
	// damaged means that only Index and served are set, and that they may be wrong.
	damaged        bool
	members        []schema.Member
	removed        []uint64
	version        string // of the cluster
	storageVersion string
	// served means that the data went through a cluster with a leader.
	served      bool
	authEnabled bool
	// refusesPuts means that authentication or an alarm may make a put fail.
	refusesPuts bool
	// revision is that of the newest key row, and newest is that row, or nil for a tombstone.
	revision, compacted int64
	newest              *mvccpb.KeyValue
}

// readDatabase reads the small buckets and the newest key row. After an error only the path is set.
func readDatabase(path string, lockWait time.Duration) (database, error) {
	db := database{path: path}
	if info, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) || err == nil && info.Mode().IsRegular() && info.Size() == 0 {
		return db, nil // etcd creates it empty
	}
	if err := backend.Peek(path, lockWait, db.read); err != nil {
		return database{path: path}, err
	}
	db.exists = true
	return db, nil
}

func (db *database) read(v *backend.View, at backend.Revision, newest []byte) (err error) {
	if err := schema.CheckStorageVersion(v); err != nil {
		return err
	}
	if db.Applied, err = v.Applied(); err != nil {
		return err
	}
	if db.members, err = schema.Members(v); err != nil {
		return err
	}
	if db.removed, err = schema.RemovedMembers(v); err != nil {
		return err
	}
	alarms, err := schema.Alarms(v)
	if err != nil {
		return err
	}
	compaction, err := schema.ReadCompaction(v)
	if err != nil {
		return err
	}
	db.version, db.storageVersion = schema.ClusterVersion(v), schema.StorageVersion(v)
	db.unsealed = !v.Sealed()
	db.served = newest != nil || db.version != ""
	db.authEnabled = schema.AuthEnabled(v)
	db.refusesPuts = len(alarms) > 0 || db.authEnabled
	db.revision, db.compacted = at.Main, max(compaction.Scheduled, compaction.Finished)
	if len(newest) == 0 {
		return nil
	}
	db.newest = new(mvccpb.KeyValue)
	if err := db.newest.UnmarshalVT(newest); err != nil {
		return damage.Errorf(damage.Database, "cannot decode the newest row: %w", err)
	}
	return nil
}

// restored reports whether the database comes from a restore and has not applied an entry of any leader since. Otherwise it would
// have no data in the term before the first election.
func (db *database) restored() bool {
	return db.Term == foundingTerm && db.served && (db.hasTerm() || db.Index == uint64(len(db.members)))
}

// hasTerm reports whether Term belongs to Index. etcd 3.4 does not store it, and after a rollback leaves an old one in place.
func (db *database) hasTerm() bool { return db.Term != 0 && db.version != legacy.Etcd34 }

// ids returns every member ID that the database has seen.
func (db *database) ids() []uint64 {
	ids := slices.Concat(db.removed, idsOf(db.ConfState))
	for _, m := range db.members {
		ids = append(ids, m.ID)
	}
	return ids
}

func idsOf(c *raftpb.ConfState) []uint64 { return slices.Concat(c.GetVoters(), c.GetLearners()) }

// isBackup reports whether a file is the unchanged output of `snapshot save`, which ends in the SHA-256 of the rest. The size alone
// does not tell: a member that has run on such a file keeps the trailer until the file grows.
func isBackup(path string) (bool, error) {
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
