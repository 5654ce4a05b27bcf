package bootstrap

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"quoin.dev/server/errs"
	"quoin.dev/storage/state/membership"
)

// listedAs returns the entry of a running cluster that has this member's peer URLs.
func (o Options) listedAs(ctx context.Context, r remoteCluster) (membership.Member, bool) {
	i := slices.IndexFunc(r.members, func(m membership.Member) bool { return SameURLs(ctx, o.LookupHost, m.PeerURLs, o.AdvertisePeerURLs) })
	if i < 0 {
		return membership.Member{}, false
	}
	return r.members[i], true
}

// servedIn is like listedAs, for an entry that has served.
func (o Options) servedIn(ctx context.Context, r remoteCluster) (membership.Member, bool) {
	own, listed := o.listedAs(ctx, r)
	return own, listed && hasServed(own)
}

// hasTokenOf reports whether a cluster is known to have been bootstrapped with this member's token. Only a founder's ID tells.
func (o Options) hasTokenOf(r remoteCluster) bool {
	return slices.ContainsFunc(r.members, func(m membership.Member) bool { return m.ID == membership.FoundingID(m.PeerURLs, o.Token) })
}

// describes reports whether the flags would bootstrap exactly that cluster.
func (o Options) describes(r remoteCluster) bool {
	identity, _, err := o.asFounder()
	return err == nil && identity.ClusterID == r.clusterID
}

// takeOver returns the identity of an entry in a running cluster. If that member has served, it has lost its data and must rejoin.
func (o Options) takeOver(r remoteCluster, own membership.Member) (membership.Identity, error) {
	if own.ID != o.OwnID && hasServed(own) && !(o.Rejoin && r.rejoins) {
		// The leader relies on what this member has acknowledged, and a vote without that log could undo it (etcd#21178).
		return membership.Identity{}, &errs.AlreadyBootstrappedError{ID: own.ID}
	}
	return membership.Identity{MemberID: own.ID, ClusterID: r.clusterID, Members: r.members, Joins: true}, nil
}

// placeIn decides how a founder starts whose cluster is already running. Its founding ID may have been removed since, and a successor
// may have been added at its URLs. final is false if a peer with a newer member list could change the result.
func (o Options) placeIn(ctx context.Context, r remoteCluster, found membership.Identity) (identity membership.Identity, final bool, err error) {
	if i := slices.IndexFunc(r.members, func(m membership.Member) bool { return m.ID == found.MemberID }); i >= 0 {
		if found.MemberID == o.OwnID || !hasServed(r.members[i]) {
			return found, true, nil
		}
		identity, err = o.takeOver(r, r.members[i])
		return identity, false, err
	}
	if successor, listed := o.listedAs(ctx, r); listed {
		identity, err = o.takeOver(r, successor)
		return identity, !hasServed(successor), err
	}
	if !slices.ContainsFunc(r.members, hasServed) {
		return found, false, nil // it is still reading the entries that add the founders
	}
	return membership.Identity{}, false, fmt.Errorf("member %s was removed from cluster %s: add it again with `quoinctl member add %s --peer-urls %s`, "+
		"then start it again", membership.FormatID(found.MemberID), membership.FormatID(r.clusterID), o.Name, strings.Join(o.AdvertisePeerURLs, ","))
}
