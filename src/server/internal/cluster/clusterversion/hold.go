package clusterversion

import (
	"context"

	"go.uber.org/zap"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"cmp"

	"quoin.dev/api/version"
	"quoin.dev/storage/state/legacy"
	"quoin.dev/storage/state/membership"
)

// finalizeTarget is the target of a Downgrade request that ends a hold. etcd rejects it as malformed.
const finalizeTarget = "finalize"

// held reports whether only the operator may raise a cluster version. Until then the etcd of that version can take over again.
func held(cluster string, requested bool) bool {
	return legacy.Is(cluster) || requested && !legacy.Undecided(cluster) && membership.Lowers(version.API, cluster)
}

// Holds reports whether this member keeps the cluster version from rising.
func (m *Manager) Holds() bool {
	return held(m.Topology.Cluster().Version(), m.Config.Cluster.HoldVersion)
}

func (m *Manager) announceHold() {
	m.Logger.Warn("keeping the cluster version, so that a rollback to etcd stays possible; to end that, run `quoinctl migrate finalize`",
		zap.String("cluster-version", m.Topology.Cluster().Version()))
}

// finalize checks that the cluster version can rise to this member's, and with commit raises it. It returns the resulting version.
func (m *Manager) finalize(ctx context.Context, commit bool) (cluster string, err error) {
	if err := m.Reads.Wait(ctx); err != nil {
		return "", err
	}
	own, _ := membership.ParseMinor(version.API) // a constant
	now, members := m.Topology.Cluster().Version(), m.Topology.Members()
	if m.Topology.Cluster().Downgrade().Enabled {
		return "", cannotFinalize("a downgrade is in progress; run `quoinctl downgrade cancel` first")
	}
	if now == own.ClusterVersion() {
		return own.String(), nil
	}
	versions, _ := m.serverVersions(ctx, members)
	for i, v := range versions {
		switch name := cmp.Or(members[i].Name, membership.FormatID(members[i].ID)); {
		case v == nil:
			return "", cannotFinalize("member %s does not respond; start it with quoin, or remove it", name)
		case v.Compare(own) < 0:
			return "", cannotFinalize("member %s still runs etcd %s; restart it with quoin", name, v)
		}
	}
	if !commit {
		return version.Cluster(now), nil
	}
	return own.String(), m.setVersion(ctx, now, own.ClusterVersion())
}

func cannotFinalize(format string, args ...any) error {
	return status.Errorf(codes.FailedPrecondition, "etcdserver: cannot finalize the migration: "+format, args...)
}
