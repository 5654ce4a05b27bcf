package datadir

import (
	"errors"
	"fmt"

	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/storage/snap"
	"quoin.dev/storage/wal"
)

// recover opens an existing directory: first the database, then the log from the newest snapshot on.
func (d *Dir) recover() error {
	if err := d.openDirectory(); err != nil {
		return err
	}
	d.markersLost = d.found.lostMarkers()
	if d.markersLost || d.Restarted {
		if err := d.spendForce(); err != nil {
			return err
		}
	}
	from := d.found.From
	if err := d.recoverStore(from); err != nil {
		return d.found.diagnose(err)
	}
	d.Dropped = d.dropObsolete()
	if d.found.Short && d.found.startsWithoutPeers() {
		d.Logger.Warn("the data directory was copied while the member was running, and may lack its last writes",
			zap.String("data-dir", d.Config.DataDir), zap.Uint64("wal-index", d.found.LastIndex()), zap.Uint64("database-index", d.found.DB.Index))
	}
	contents, err := d.recoverLog(from)
	if err != nil {
		return err
	}
	if d.Snapshot != nil || len(contents.Entries) > 0 {
		return nil
	}
	// The member stopped after creating its WAL but before writing to it.
	rareEmptyLog.Reach()
	identity, founders, err := d.findIdentity(d.ID)
	if err != nil {
		return err
	}
	d.Founders = founders
	return d.adopt(identity)
}

// recoverStore loads the snapshot at from, if its file is readable, and opens the database.
func (d *Dir) recoverStore(from wal.Mark) (err error) {
	if d.Snapshot, err = d.Snaps.Load([]wal.Mark{from}); err != nil && !errors.Is(err, snap.ErrNone) {
		return err
	}
	if err := d.Store.CompleteReplace(d.Snaps, from.Index); err != nil {
		return err
	}
	return d.openStore()
}

// recoverLog opens the WAL at a snapshot mark, checks it against the database and the cluster, and fills Log.
func (d *Dir) recoverLog(from wal.Mark) (*wal.Contents, error) {
	var contents *wal.Contents
	err := d.retryIfFull(func() (err error) {
		d.WAL, contents, err = d.found.openLog(d.WALOptions)
		return err
	})
	if err != nil {
		return nil, d.found.diagnose(err)
	}
	if err := d.identify(contents.Metadata); err != nil {
		return nil, err
	}
	if d.found.DatabaseCopiedLater(d.found.alone()) {
		if from, err = d.skipToDatabase(contents); err != nil {
			return nil, err
		}
	}
	d.completeFounding(from, contents)
	if err := d.checkUnchanged(from, contents); err != nil {
		return nil, err
	}
	if err := d.commitApplied(contents.HardState); err != nil {
		return nil, err
	}
	if d.Snapshot == nil && from.Index > 0 {
		if err := d.replaceSnapshot(from, d.found.DB.Applied, contents); err != nil {
			return nil, err
		}
	}
	applied := contents.Entries[:d.Store.ConsistentIndex()-d.Snapshot.GetMetadata().GetIndex()]
	if err := d.Store.AdoptLegacy(d.Snapshot, applied); err != nil {
		return nil, err
	}
	d.logVersion = firstVersion(d.Snapshot, applied)
	forces, err := d.forcesNow(from, contents)
	if err != nil {
		return nil, err
	}
	if forces {
		err = d.forceNewCluster(from, contents)
	} else {
		err = d.CheckCluster(d.ID, d.ClusterID)
	}
	if err != nil {
		return nil, err
	}
	return contents, d.fillLog(d.Snapshot, contents)
}

// openLog opens the WAL at s.From.
func (s *survey) openLog(o wal.Options) (log *wal.WAL, contents *wal.Contents, err error) {
	if err := s.dropBound(); err != nil {
		return nil, nil, err
	}
	if s.Preview != nil {
		log, contents, err = s.Preview.Open(o)
	} else {
		log, contents, err = wal.Open(s.cfg.WALPath(), s.From, o)
	}
	if err != nil {
		return nil, nil, err
	}
	if err := s.checkLineage(log.Position()); err != nil {
		return nil, nil, errors.Join(err, log.Close())
	}
	return log, contents, nil
}

// identify reads the ids from the WAL's metadata.
func (d *Dir) identify(metadata []byte) error {
	var ids pb.Metadata
	if err := ids.UnmarshalVT(metadata); err != nil {
		return fmt.Errorf("member: cannot decode the member and cluster IDs in the WAL %s: %w", d.Config.WALPath(), err)
	}
	d.ID, d.ClusterID = ids.GetNodeID(), ids.GetClusterID()
	return nil
}

// checkUnchanged repeats the survey's comparison of positions, now that the files are locked.
func (d *Dir) checkUnchanged(from wal.Mark, contents *wal.Contents) error {
	if index := d.Store.ConsistentIndex(); index != d.found.DB.Index || index > from.Index+uint64(len(contents.Entries)) {
		return fmt.Errorf("member: the database %s or the WAL %s changed during startup; stop any other process that uses them",
			d.Store.Path(), d.Config.WALPath())
	}
	return nil
}

// commitApplied raises the commit index to the consistent index. A new commit index is not synced, so a crash can leave it behind
// the database. A leader could then send no snapshot until a quorum, which may need that snapshot, had committed the entries again.
func (d *Dir) commitApplied(state *raftpb.HardState) error {
	applied := d.Store.ConsistentIndex()
	if state == nil || state.GetCommit() >= applied {
		return nil
	}
	rareCommitBehind.Reach()
	state.Commit = new(applied)
	// Raft saves only changes, and a snapshot record counts only up to the commit index in the WAL.
	if err := d.WAL.Append(state, nil); err != nil {
		return fmt.Errorf("member: save the commit index: %w", err)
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
		return fmt.Errorf("member: load the raft log: %w", err)
	}
	return nil
}
