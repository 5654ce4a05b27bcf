package bootstrap

import (
	"context"
	"fmt"

	"quoin.dev/server/internal/consensus/peerhttp"
	"quoin.dev/storage/state/legacy"
)

// peerVersions is a peer's response to /version.
type peerVersions peerhttp.Versions

// checkNotOld returns an error if the peer is too old to share a cluster with this member.
func (v peerVersions) checkNotOld(peerURL string) error {
	if err := legacy.CheckPeer(peerURL, v.Server, v.Cluster); err != nil {
		return fmt.Errorf("%w: %w", ErrIncompatible, err)
	}
	return nil
}

// checkReporter applies checkNotOld to the peer that reported a member list, if it reports its versions too.
func (o Options) checkReporter(ctx context.Context, r remoteCluster) error {
	if r.rejoins {
		return nil // it is quoin
	}
	var versions peerVersions
	if o.get(ctx, r.from, "/version", &versions) != nil {
		return nil
	}
	return versions.checkNotOld(r.from)
}
