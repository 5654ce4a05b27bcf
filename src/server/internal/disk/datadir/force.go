package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"go.uber.org/zap"

	"quoin.dev/server/config"
	"quoin.dev/server/forcenew"
	"quoin.dev/server/membership"
	"quoin.dev/storage/layout"
	"quoin.dev/storage/wal"
)

// forcesNow decides whether this start forces a new cluster: because of the flag, or as the first one after `quoinutl recover`.
func (d *Dir) forcesNow(from wal.Mark, contents *wal.Contents) (bool, error) {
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
	// A disk error must not pass for a missing marker: forcing again would remove the members that were added since.
	if _, err := d.FS.Stat(layout.Forced.Path(d.Config.MemberDir())); recovered || errors.Is(err, fs.ErrNotExist) {
		return true, nil
	} else if err != nil {
		return false, fmt.Errorf("member: --force-new-cluster: %w", err)
	}
	reason := d.reasonNotToForceAgain(d.survivor(from, contents))
	if reason == "" {
		// Once a part of the plan is in the log, the next start must complete it, even if the peer is back.
		if err := layout.Forced.Remove(d.FS, d.Config.MemberDir()); err != nil {
			return false, fmt.Errorf("member: --force-new-cluster: %w", err)
		}
		return true, nil
	}
	d.Logger.Warn("ignoring --force-new-cluster because the previous start already applied it; "+
		"remove the flag. To force a new cluster again, first start the member once without it",
		zap.String("data-dir", d.Config.DataDir), zap.String("reason", reason))
	return false, nil
}

// reasonNotToForceAgain returns "" if the flag applies although it may only have been forgotten. The supervisor of two machines
// sets it at every failure of one, and there it loses no write, unless the other machine is forced too.
func (d *Dir) reasonNotToForceAgain(s forcenew.Survivor) string {
	switch partner, stored := s.PartnerURLs(), d.found.stored; {
	case partner == nil:
		return "this member is not one of exactly two voting members"
	case d.found.short || stored != nil && (stored.Rejoining || stored.Resuming() || stored.Conflict != ""):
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
	if !d.Config.Storage.ForceNewCluster {
		return nil
	}
	if err := layout.Forced.Write(d.FS, d.Config.MemberDir(), nil); err != nil {
		return fmt.Errorf("member: --force-new-cluster: %w", err)
	}
	return nil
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
