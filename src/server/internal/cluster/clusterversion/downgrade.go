package clusterversion

import (
	"context"
	"errors"

	"go.uber.org/zap"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/membershippb"

	"quoin.dev/storage/state/legacy"
	"quoin.dev/storage/state/membership"
)

// A downgrade lets operators replace members with the previous minor version, one at a time:
//
//  1. EnableDowngrade writes the target to the log.
//  2. The leader lowers the cluster version. Each member records it as its storage version and takes a snapshot, so that an older
//     server never reads newer log entries.
//  3. The operator restarts the members with the older version.
//  4. The leader ends the downgrade when all members run the target. After CancelDowngrade it raises the version again instead.

// Reasons to reject a downgrade.
var (
	ErrDowngradeFormat  = errors.New("etcdserver: wrong downgrade target version format")
	ErrDowngradeTarget  = errors.New("etcdserver: invalid downgrade target version")
	ErrDowngradeRuns    = errors.New("etcdserver: cluster has a downgrade job in progress")
	ErrNoClusterVersion = errors.New("etcdserver: cluster version not found during downgrade")
)

// ValidateDowngrade checks whether a downgrade could start now, and returns the cluster version, such as "3.7". Errors:
// ErrDowngradeFormat, ErrDowngradeTarget, ErrDowngradeRuns, ErrNoClusterVersion, and those of a read index.
func (m *Manager) ValidateDowngrade(ctx context.Context, target string) (cluster string, err error) {
	if target == finalizeTarget {
		return m.finalize(ctx, false)
	}
	_, cluster, err = m.mayDowngrade(ctx, target)
	return cluster, err
}

// EnableDowngrade starts a downgrade and returns the cluster version before it.
func (m *Manager) EnableDowngrade(ctx context.Context, target string) (cluster string, err error) {
	if target == finalizeTarget {
		return m.finalize(ctx, true)
	}
	to, cluster, err := m.mayDowngrade(ctx, target)
	if err != nil {
		return "", err
	}
	return cluster, m.setDowngrade(ctx, &membershippb.DowngradeInfoSetRequest{Enabled: true, Ver: to.ClusterVersion()})
}

// CancelDowngrade ends a downgrade, if there is one, and returns the cluster version.
func (m *Manager) CancelDowngrade(ctx context.Context) (cluster string, err error) {
	if err := m.Reads.Wait(ctx); err != nil {
		return "", err
	}
	current, err := membership.ParseMinor(m.Topology.Cluster().Version())
	if err != nil {
		return "", ErrNoClusterVersion
	}
	if !m.Topology.Cluster().Downgrade().Enabled {
		return current.String(), nil
	}
	return current.String(), m.setDowngrade(ctx, &membershippb.DowngradeInfoSetRequest{Enabled: false})
}

// Downgrading reports linearizably whether a downgrade is enabled.
func (m *Manager) Downgrading(ctx context.Context) (bool, error) {
	if err := m.Reads.Wait(ctx); err != nil {
		return false, err
	}
	return m.Topology.Cluster().Downgrade().Enabled, nil
}

func (m *Manager) setDowngrade(ctx context.Context, r *membershippb.DowngradeInfoSetRequest) error {
	_, err := m.Proposer.Propose(ctx, &pb.InternalRaftRequest{DowngradeInfoSet: r})
	return err
}

func (m *Manager) mayDowngrade(ctx context.Context, text string) (target membership.Minor, cluster string, err error) {
	if target, err = membership.ParseTarget(text); err != nil {
		return target, "", ErrDowngradeFormat
	}
	if err := m.Reads.Wait(ctx); err != nil {
		return target, "", err
	}
	current, err := membership.ParseMinor(m.Topology.Cluster().Version())
	switch {
	case err != nil:
		return target, "", ErrNoClusterVersion
	case !target.Before(current), legacy.Is(current.ClusterVersion()): // etcd 3.4 would crash on the entry
		return target, "", ErrDowngradeTarget
	case m.Topology.Cluster().Downgrade().Enabled:
		return target, "", ErrDowngradeRuns
	}
	return target, current.String(), nil
}

// CompleteDowngrade ends the downgrade if all members run the target version.
func (m *Manager) CompleteDowngrade(ctx context.Context) error {
	job := m.Topology.Cluster().Downgrade()
	if !job.Enabled {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, m.Config.RequestTimeout())
	defer cancel()
	if versions, _ := m.serverVersions(ctx, m.Topology.Members()); !allRun(job.TargetVersion, versions) {
		return nil
	}
	if err := m.setDowngrade(ctx, &membershippb.DowngradeInfoSetRequest{Enabled: false}); err != nil {
		return err
	}
	m.Logger.Info("the cluster has been downgraded", zap.String("cluster-version", job.TargetVersion))
	return nil
}
