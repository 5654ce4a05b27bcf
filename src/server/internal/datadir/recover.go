package datadir

import (
	"errors"
	"fmt"

	"go.etcd.io/raft/v3/raftpb"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/storage/snap"
	"quoin.dev/storage/wal"
)

// recover opens an existing directory: first the database, then the log from the newest snapshot on.
func (d *Dir) recover() error {
	if err := d.openDirectory(); err != nil {
		return err
	}
	from, err := d.recoverStore()
	if err != nil {
		return err
	}
	contents, err := d.recoverLog(from)
	if err != nil {
		return err
	}
	if from.Index > 0 || len(contents.Entries) > 0 {
		return nil
	}
	// The member stopped after creating its WAL but before writing to it.
	rareEmptyLog.Reach()
	identity, founders, err := d.FindIdentity(d.ID)
	if err != nil {
		return err
	}
	d.Founders = founders
	return d.adopt(identity)
}

// recoverStore picks the newest snapshot that the WAL vouches for, and opens a database that is at least as recent.
func (d *Dir) recoverStore() (from wal.Mark, err error) {
	marks, err := wal.Marks(d.Config.WALPath(), d.WALOptions)
	if err != nil {
		return from, err
	}
	snapshot, err := d.Snaps.Load(marks)
	if err != nil && !errors.Is(err, snap.ErrNone) {
		return from, err
	}
	meta := snapshot.GetMetadata()
	d.Snapshot, from = snapshot, wal.Mark{Index: meta.GetIndex(), Term: meta.GetTerm(), ConfState: meta.GetConfState()}
	if err := d.Store.CompleteReplace(d.Snaps, from.Index); err != nil {
		return from, err
	}
	if err := d.openStore(); err != nil {
		return from, err
	}
	if consistent := d.Store.ConsistentIndex(); consistent < from.Index {
		return from, fmt.Errorf("member: the database %s goes to log index %d, the log begins behind it with the snapshot at %d, "+
			"and the database of that snapshot is not there: restore this member from a snapshot, or remove it from the cluster "+
			"and add it again with an empty data directory", d.Store.Path(), consistent, from.Index)
	}
	return from, nil
}

// recoverLog reads the WAL from a snapshot mark, checks it against the database and the cluster, and fills Log.
func (d *Dir) recoverLog(from wal.Mark) (*wal.Contents, error) {
	log, contents, err := wal.Open(d.Config.WALPath(), from, d.WALOptions)
	if err != nil {
		return nil, err
	}
	d.WAL = log
	if err := d.identify(contents.Metadata); err != nil {
		return nil, err
	}
	d.completeFounding(from, contents)
	if err := d.checkLog(from.Index + uint64(len(contents.Entries))); err != nil {
		return nil, err
	}
	forces, err := d.forcesNow()
	if err != nil {
		return nil, err
	}
	if forces {
		err = d.forceNewCluster(d.Snapshot, contents)
	} else {
		err = d.CheckCluster(d.ID, d.ClusterID)
	}
	if err != nil {
		return nil, err
	}
	return contents, d.fillLog(d.Snapshot, contents)
}

// identify reads the ids from the WAL's metadata.
func (d *Dir) identify(metadata []byte) error {
	var ids pb.Metadata
	if err := ids.UnmarshalVT(metadata); err != nil {
		return fmt.Errorf("member: the identity in the write-ahead log %s does not decode: %w", d.Config.WALPath(), err)
	}
	d.ID, d.ClusterID = ids.GetNodeID(), ids.GetClusterID()
	return nil
}

// checkLog rejects a database that is ahead of the log.
func (d *Dir) checkLog(last uint64) error {
	if consistent := d.Store.ConsistentIndex(); consistent > last {
		return fmt.Errorf("member: the database %s goes to log index %d, the write-ahead log %s only to %d: "+
			"the two do not belong together, or the log lost its end; restore this member from a snapshot, or remove it from "+
			"the cluster and add it again with an empty data directory", d.Store.Path(), consistent, d.Config.WALPath(), last)
	}
	return nil
}

// fillLog loads the snapshot, the hard state and the entries into the in-memory log.
func (d *Dir) fillLog(snapshot *raftpb.Snapshot, contents *wal.Contents) error {
	if snapshot != nil {
		if err := d.Log.ApplySnapshot(snapshot); err != nil {
			return fmt.Errorf("member: start from the snapshot: %w", err)
		}
		meta := snapshot.GetMetadata()
		d.Store.Advance(meta.GetIndex(), meta.GetTerm(), meta.GetConfState())
	}
	if contents.HardState != nil {
		_ = d.Log.SetHardState(contents.HardState) // a field in memory: it cannot fail
	}
	if err := d.Log.Append(contents.Entries); err != nil {
		return fmt.Errorf("member: fill the log: %w", err)
	}
	return nil
}
