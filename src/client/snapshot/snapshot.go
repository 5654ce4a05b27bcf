// Package snapshot saves a member's database to a file. It verifies the data during the download. `quoinutl snapshot restore`
// creates a new cluster from the file.
package snapshot

import (
	"context"
	"fmt"
	"time"

	"go.uber.org/zap"

	"quoin.dev/client"
	"quoin.dev/pkg/vfs"
)

// SaveWithVersion saves a member's database to dbPath and returns its storage version, such as "3.6.0". Members older than 3.6
// report none. cfg must have exactly one endpoint, since each member has its own state.
//
// It writes to a temporary .part file next to dbPath. That file replaces dbPath only when it is complete, verified
// and fsynced. An existing dbPath must be a regular file. SaveWithVersion waits for an unreachable member until the
// context is done. lg may be nil.
//
// It fails if the member has never had a leader and holds no data. It logs a warning if the member has no leader or reports
// errors, since the snapshot may then be stale.
func SaveWithVersion(ctx context.Context, lg *zap.Logger, cfg client.Config, dbPath string) (string, error) {
	if lg == nil {
		lg = zap.NewNop()
	}
	if len(cfg.Endpoints) != 1 {
		return "", fmt.Errorf("snapshot must be requested to one selected node, not multiple %v", cfg.Endpoints)
	}
	if cfg.Logger == nil {
		cfg.Logger = lg.Named("client")
	}
	c, err := client.New(cfg)
	if err != nil {
		return "", err
	}
	defer c.Close()
	begin := time.Now()
	// The status is optional: a proxy or a permission may withhold it. If the member is unreachable, the next request fails too.
	status, statusErr := c.Status(ctx, "")
	if statusErr == nil && NeverHadData(ctx, c, status) {
		return "", fmt.Errorf("member %x has never had a leader and holds no data; take the snapshot from another member", status.Header.MemberId)
	}
	resp, err := c.SnapshotWithVersion(ctx)
	if err != nil {
		return "", err
	}
	defer resp.Snapshot.Close()
	size, err := vfs.Save(vfs.OS(), dbPath, resp.Snapshot)
	if err != nil {
		return "", fmt.Errorf("failed to save the snapshot: %w", err)
	}
	if h := status.GetHeader(); h != nil {
		lg = lg.With(zap.String("member-id", fmt.Sprintf("%x", h.MemberId)), zap.String("cluster-id", fmt.Sprintf("%x", h.ClusterId)),
			zap.Int64("min-revision", h.Revision))
	}
	if statusErr != nil || status.Leader == 0 || len(status.Errors) > 0 {
		lg.Warn("the snapshot may be stale", zap.Bool("has-leader", status.GetLeader() != 0), zap.Strings("member-errors", status.GetErrors()),
			zap.Error(statusErr))
	}
	lg.Info("saved a snapshot", zap.String("endpoint", cfg.Endpoints[0]), zap.String("path", dbPath), zap.Int64("size-bytes", size),
		zap.Duration("took", time.Since(begin)), zap.String("storage-version", resp.Version))
	return resp.Version, nil
}

// NeverHadData recognizes an empty member that has never had a leader. etcd does not refuse its snapshot. The first leader has term
// 2, but without pre-vote the term also grows while there is none. That leader sets a storage version only from cluster version 3.6
// on. In any version, it commits more than the entries that add the initial members.
func NeverHadData(ctx context.Context, c *client.Client, s *client.StatusResponse) bool {
	if s.GetHeader() == nil || s.Header.Revision > 1 || s.Leader != 0 {
		return false
	}
	if s.RaftTerm <= 1 || s.StorageVersion != "" {
		return s.RaftTerm <= 1
	}
	list, _ := c.MemberList(ctx, client.WithSerializable()) // without it, only an empty log is proof
	return s.RaftAppliedIndex <= uint64(len(list.GetMembers()))
}
