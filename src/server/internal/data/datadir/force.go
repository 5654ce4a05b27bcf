package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"go.uber.org/zap"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/data/lineage"
	"quoin.dev/storage/forcenew"
	"quoin.dev/storage/layout"
	"quoin.dev/storage/snap"
	"quoin.dev/storage/state/membership"
	"quoin.dev/storage/wal"
)

// --force-new-cluster counts for the first start that has it, because it may be left set for years. layout.Forced records that start.
// Repairs leave the marker in place, and only a start without the flag removes it. While it exists, the flag prevents no repair.

// forcePending reports whether the flag is set, and no start is known to have used it.
func (s *survey) forcePending() bool {
	return s.cfg.Storage.ForceNewCluster && !layout.Forced.Exists(s.FS, s.cfg.MemberDir())
}

// mayContinueAlone reports whether the member is the only voter, or the flag may make it so. It then cannot count on a peer.
func (s *survey) mayContinueAlone() bool {
	return s.alone() || s.forcePending() || s.cfg.Storage.ForceNewCluster && len(s.VotersInLog()) == 2
}

// lostMarkers reports whether the directory may have replaced one that had layout.Forced: only a WAL on its own disk has survived.
// A restore does not count, because runbooks set the flag after one.
func (s *survey) lostMarkers() bool {
	started := layout.LastWALDir.Exists(s.FS, s.cfg.MemberDir()) // every start leaves it
	return !started && s.cfg.WALDir != "" && !s.DB.Exists && s.usedByQuoin()
}

// spendForce records that the flag, if it is set, has had its start. A start that may have lost layout.Forced calls it before it
// creates any other file. Otherwise the member would get its data back, and the next start would split it from its cluster.
func (d *Dir) spendForce() (err error) {
	if d.Config.Storage.ForceNewCluster {
		err = layout.Forced.Write(d.FS, d.Config.MemberDir(), nil)
	} else {
		err = layout.Forced.Remove(d.FS, d.Config.MemberDir())
	}
	if err != nil {
		return fmt.Errorf("member: --force-new-cluster: %w", err)
	}
	return nil
}

// discardAbandonedRecovery deletes what an interrupted `quoinutl recover` has prepared. The member would take that database for the
// leader's, if it received a snapshot at the same index.
func (d *Dir) discardAbandonedRecovery(from wal.Mark) error {
	staged, found := forcenew.Abandoned(d.FS, d.Config.MemberDir(), from)
	if !found {
		return nil
	}
	dir := d.Config.SnapDir()
	for _, path := range []string{snap.FilePath(dir, staged), snap.ReceivedPath(dir, staged.Index)} {
		if err := d.FS.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return d.FS.SyncDir(dir)
}

// forcesNow decides whether this start forces a new cluster: because of the flag, or as the first one after `quoinutl recover`.
func (d *Dir) forcesNow(from wal.Mark, contents *wal.Contents) (bool, error) {
	if err := d.discardAbandonedRecovery(from); err != nil {
		return false, fmt.Errorf("member: delete the files of an interrupted recovery: %w", err)
	}
	recovered, err := forcenew.Marked(d.FS, d.Config.MemberDir(), contents)
	if err != nil {
		return false, fmt.Errorf("member: %w", err)
	}
	if !d.Config.Storage.ForceNewCluster {
		if err := layout.Forced.Remove(d.FS, d.Config.MemberDir()); err != nil {
			return false, fmt.Errorf("member: %w", err)
		}
		return recovered, nil
	}
	stored, err := lineage.Read(d.WALOptions.FS, d.Config.WALPath())
	if err != nil {
		return false, fmt.Errorf("member: read the identity of the data directory: %w", err)
	}
	// A disk error must not pass for a missing marker: forcing again would remove the members that were added since.
	if _, err := d.FS.Stat(layout.Forced.Path(d.Config.MemberDir())); recovered || errors.Is(err, fs.ErrNotExist) {
		return true, d.checkHasData(stored)
	} else if err != nil {
		return false, fmt.Errorf("member: --force-new-cluster: %w", err)
	}
	reason := d.reasonNotToForceAgain(d.survivor(from, contents), stored)
	if reason == "" {
		// Once a part of the plan is in the log, the next start must complete it, even if the peer is back.
		if err := layout.Forced.Remove(d.FS, d.Config.MemberDir()); err != nil {
			return false, fmt.Errorf("member: --force-new-cluster: %w", err)
		}
		return true, nil
	}
	if d.markersLost {
		d.Logger.Warn("ignoring --force-new-cluster because it may be left over from before the data was lost; "+
			"remove the flag. To force a new cluster, first start the member once without it", zap.String("data-dir", d.Config.DataDir))
		return false, nil
	}
	d.Logger.Warn("ignoring --force-new-cluster because the previous start already applied it; "+
		"remove the flag. To force a new cluster again, first start the member once without it",
		zap.String("data-dir", d.Config.DataDir), zap.String("reason", reason))
	return false, nil
}

// checkHasData rejects the flag on a member that is waiting to get its data back. It would remove the members that have it.
func (d *Dir) checkHasData(stored *lineage.State) error {
	emptied := stored != nil && stored.Rejoining && stored.Blank()
	if emptied && d.Store.ConsistentIndex() > stored.History.Last() {
		return nil // a snapshot arrived just before it stopped
	}
	if gaveUp := d.Rejoins() && !d.found.logIsElected(); !emptied && !gaveUp {
		return nil
	}
	return fmt.Errorf("member: --force-new-cluster: this member lost its data, and %s is empty; "+
		"remove the flag here and set it on the member with the most recent data, which `quoinctl status` shows", d.Config.DataDir)
}

// reasonNotToForceAgain returns "" if the flag applies although it may only have been forgotten. The supervisor of two machines
// sets it at every failure of one, and there it loses no write, unless the other machine is forced too.
func (d *Dir) reasonNotToForceAgain(s forcenew.Survivor, stored *lineage.State) string {
	switch partner := s.PartnerURLs(); {
	case partner == nil:
		return "this member is not one of exactly two voting members"
	case d.Restarted:
		return "the member has restarted itself"
	case d.found.Short || stored != nil && (stored.Blank() || stored.Rejoining || stored.Resuming() || stored.Conflict != ""):
		return "this member may lack acknowledged writes"
	case !d.PeerIsDown(partner):
		return "the other voting member responds"
	}
	return ""
}

func (d *Dir) survivor(from wal.Mark, contents *wal.Contents) forcenew.Survivor {
	return forcenew.Survivor{
		ID: d.ID, PeerURLs: config.Strings(d.Config.Cluster.InitialAdvertisePeerURLs),
		Members: d.Store.Cluster(), Applied: d.Store.ConsistentIndex(), From: from, Log: contents,
	}
}

// forceNewCluster rewrites the end of the log, both on disk and in contents. The store must be open.
func (d *Dir) forceNewCluster(from wal.Mark, contents *wal.Contents) error {
	plan, err := forcenew.NewPlan(d.survivor(from, contents))
	if err != nil {
		return fmt.Errorf("member: --force-new-cluster: %w", err)
	}
	d.logPlan(plan)
	if err := plan.Write(d.WAL); err != nil {
		return fmt.Errorf("member: --force-new-cluster: %w", err)
	}
	*contents = *plan.Log
	d.forcedTo = contents.HardState.GetCommit()
	return d.spendForce()
}

func (d *Dir) logPlan(plan *forcenew.Plan) {
	log := d.Logger.With(zap.String("local-member-id", membership.FormatID(d.ID)))
	if plan.Needless && !d.Config.Storage.ForceNewCluster {
		log.Info("starting as the only member after quoinutl recover")
		return
	}
	for _, index := range plan.Discarded {
		log.Warn("discarding an uncommitted removal of this member because of --force-new-cluster", zap.Uint64("index", index))
	}
	var removed []string
	for _, other := range plan.Members {
		if other.ID != d.ID {
			removed = append(removed, membership.FormatID(other.ID))
		}
	}
	log.Warn("forcing a new cluster with only this member; make sure that the removed members are stopped",
		zap.String("removed-member-ids", strings.Join(removed, ",")))
}

// Forced reports whether this start forced a new cluster.
func (d *Dir) Forced() bool { return d.forcedTo != 0 }

// Forcing reports whether changes by --force-new-cluster are still to be applied.
func (d *Dir) Forcing() bool { return d.Store.Applied.Load() < d.forcedTo }

// Accepts reports whether raft may see a message from a peer. After --force-new-cluster the log has diverged from the old cluster's,
// so only members that were added since are accepted.
func (d *Dir) Accepts(from uint64) bool {
	if !d.Forced() {
		return true
	}
	if d.Forcing() {
		return false
	}
	_, known := d.Store.Cluster().Member(from)
	return known
}
