package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/config"
	"quoin.dev/storage/state/membership"
	"quoin.dev/storage/wal"
)

// isBlank reports whether the log and the database hold nothing but the entries that add the founders.
func (s *survey) isBlank() bool {
	return s.HasLog && s.From.Index == 0 && !s.DB.Served && s.DB.Term <= membership.BootstrapTerm &&
		!slices.ContainsFunc(s.Log.Entries, func(e *raftpb.Entry) bool { return e.GetTerm() > membership.BootstrapTerm })
}

// discardIfReplaced deletes a blank log and database if the cluster has since added this member under another ID. An empty founder
// that reaches no peer writes its founding ID, which may have been removed. That must not stick to the volume.
func (d *Dir) discardIfReplaced() error {
	var own pb.Metadata
	discovers := len(d.Config.Discovery.Endpoints) > 0 // the registry may be gone, and a restart does not need it
	// In state auto, asking would report the member as empty. It starts, learns of its removal, and sets the directory aside.
	auto := d.Config.Cluster.InitialClusterState == config.ClusterStateAuto
	if !d.found.isBlank() || discovers || auto || own.UnmarshalVT(d.found.Log.Metadata) != nil {
		return nil
	}
	identity, _, err := d.findIdentity(own.GetNodeID())
	if err != nil || !identity.Joins || identity.ClusterID != own.GetClusterID() || identity.MemberID == own.GetNodeID() {
		return nil // it starts as the member that it was
	}
	d.Logger.Info("recreating the data directory, which has no data and belongs to a member that was replaced",
		zap.String("old-member-id", membership.FormatID(own.GetNodeID())), zap.String("member-id", membership.FormatID(identity.MemberID)))
	if err := d.discard(); err != nil {
		return fmt.Errorf("member: clear the data directory: %w", err)
	}
	d.Existed = false
	return nil
}

// discard deletes the database and then the log, so that a crash leaves a directory that is still blank.
func (d *Dir) discard() error {
	if err := d.FS.Remove(d.found.DB.Path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := d.FS.SyncDir(d.Config.SnapDir()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	entries, err := d.WALOptions.FS.ReadDir(d.Config.WALPath())
	for _, e := range slices.Backward(entries) {
		if err == nil && wal.IsSegment(e.Name()) {
			err = d.WALOptions.FS.Remove(filepath.Join(d.Config.WALPath(), e.Name()))
		}
	}
	return err
}
