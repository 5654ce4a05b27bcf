package bootstrap

import (
	"context"
	"net"
	"net/http"

	"go.etcd.io/raft/v3"
	"go.uber.org/zap"

	"quoin.dev/api/version"

	"quoin.dev/server/config"
	"quoin.dev/storage/state/membership"
)

// This file introduces a member to its cluster: it finds the member's identity at the first start, and publishes its name and
// client URLs at every start.

// Finder determines the identity of a member that has no log yet.
type Finder struct {
	Config   *config.Config
	Logger   *zap.Logger
	Resolver *net.Resolver
	Client   *http.Client // for other members
	// Auto finds the identity with --initial-cluster-state=auto.
	Auto func(ownID uint64) (membership.Identity, error)
}

// Find derives the member and cluster ids from the flags, discovery and running members. ownID is the id in the data directory, or 0.
// founders is empty when joining an existing cluster, which sends its log instead.
func (f Finder) Find(ownID uint64) (identity membership.Identity, founders []raft.Peer, err error) {
	if err := f.Config.CheckBootstrap(); err != nil {
		return identity, nil, err
	}
	find := f.findByFlags
	if f.Config.Cluster.InitialClusterState == config.ClusterStateAuto {
		find = f.Auto
	}
	if identity, err = find(ownID); err != nil || identity.Joins {
		return identity, nil, err
	}
	for _, member := range identity.Members {
		founders = append(founders, raft.Peer{ID: member.ID, Context: membership.AddChange(member).GetContext()})
	}
	return identity, founders, nil
}

func (f Finder) findByFlags(ownID uint64) (membership.Identity, error) {
	o := Options{
		Name:              f.Config.Name,
		InitialCluster:    f.Config.Cluster.InitialCluster,
		Token:             f.Config.Cluster.InitialClusterToken,
		AdvertisePeerURLs: config.Strings(f.Config.Cluster.InitialAdvertisePeerURLs),
		MaxLearners:       f.Config.Limits.MaxLearners,
		OwnID:             ownID,
		Rejoin:            f.Config.Cluster.AutoRejoin,
		Version:           version.API,
		MinClusterVersion: version.MinCluster,
		Client:            f.Client,
		LookupHost:        f.Resolver.LookupHost,
		Log: func(message, member string, err error) {
			f.Logger.Warn(message, zap.String("remote-member", member), zap.Error(err))
		},
	}
	if err := f.discover(context.Background(), &o); err != nil {
		return membership.Identity{}, err
	}
	if f.Config.Cluster.InitialClusterState == config.ClusterStateExisting {
		return Join(context.Background(), o)
	}
	return Found(context.Background(), o)
}
