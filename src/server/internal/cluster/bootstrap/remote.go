package bootstrap

import (
	"context"
	"errors"
	"fmt"

	"quoin.dev/server/internal/consensus/peerhttp"
	"quoin.dev/storage/state/membership"
)

// remoteCluster is the membership that a running member reported.
type remoteCluster struct {
	from      string // the peer URL that reported it
	clusterID uint64
	members   []membership.Member
	rejoins   bool // the member that reported it lets emptied members rejoin
}

// fetchMembers queries all URLs concurrently and returns the first response that accept approves. If accept rejects every
// response, fetchMembers returns the last rejection.
func (o Options) fetchMembers(ctx context.Context, peerURLs []string, accept func(remoteCluster) error) (remoteCluster, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // cancels the requests still in flight
	type answer struct {
		remoteCluster
		from string
		err  error
	}
	answers := make(chan answer, len(peerURLs))
	for _, u := range peerURLs {
		go func() {
			r, err := o.fetchMembersOf(ctx, u)
			answers <- answer{r, u, err}
		}()
	}
	err := errNoAnswer
	for range peerURLs {
		a := <-answers
		if a.err != nil {
			o.log("failed to get the member list from a peer", a.from, a.err)
			continue
		}
		if err = accept(a.remoteCluster); err == nil {
			return a.remoteCluster, nil
		}
	}
	return remoteCluster{}, err
}

func (o Options) fetchMembersOf(ctx context.Context, peerURL string) (remoteCluster, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	roster, err := peerhttp.Client{HTTP: o.Client}.Members(ctx, peerURL)
	if err != nil {
		return remoteCluster{}, err
	}
	r := remoteCluster{from: peerURL, clusterID: roster.ClusterID, members: roster.Members, rejoins: roster.Process != ""}
	seen := map[uint64]bool{}
	for _, m := range r.members {
		if m.ID == 0 || seen[m.ID] {
			return remoteCluster{}, fmt.Errorf("member %s is listed twice or has no ID", membership.FormatID(m.ID))
		}
		seen[m.ID] = true
	}
	if len(r.members) == 0 {
		return remoteCluster{}, errors.New("the member list is empty")
	}
	return r, nil
}

// get decodes a peer's JSON response.
func (o Options) get(ctx context.Context, peerURL, path string, into any) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return peerhttp.Client{HTTP: o.Client}.JSON(ctx, peerhttp.Request{URL: peerURL, Path: path}, into)
}

// checkCompatible asks every other member for the cluster version. At least one must respond, and this member must support every
// reported version. During a downgrade to this member's version, the cluster still reports the next newer one.
func (o Options) checkCompatible(ctx context.Context, members []membership.Member, own uint64) error {
	local, err := membership.ParseMinor(o.Version)
	if err != nil {
		return fmt.Errorf("cannot parse this member's version %q: %w", o.Version, err)
	}
	oldest, err := membership.ParseMinor(o.MinClusterVersion)
	if err != nil {
		return fmt.Errorf("cannot parse the minimum cluster version %q: %w", o.MinClusterVersion, err)
	}
	type answer struct {
		member  membership.Member
		version *membership.Minor
		err     error
	}
	answers := make(chan answer, len(members))
	for _, m := range members {
		go func() {
			if m.ID == own {
				answers <- answer{member: m}
				return
			}
			version, err := o.clusterVersionOf(ctx, m)
			answers <- answer{m, version, err}
		}()
	}
	told := 0
	for range members {
		a := <-answers
		if a.err != nil {
			return a.err
		}
		if a.version == nil {
			continue
		}
		told++
		if a.version.Compare(oldest) < 0 || a.version.Compare(local) > 0 {
			if local.Before(*a.version) && o.downgradeEnabled(ctx, members, own) {
				continue
			}
			return fmt.Errorf("%w: member %s reports cluster version %s, but this member supports only %s to %s", ErrIncompatible,
				membership.FormatID(a.member.ID), a.version, oldest, local)
		}
	}
	if told == 0 {
		return fmt.Errorf("%w: no peer reported the cluster version; start this member when the cluster is up", ErrIncompatible)
	}
	return nil
}

// clusterVersionOf returns the cluster version that m reports, or nil if it reports none. The error is that of checkNotOld.
func (o Options) clusterVersionOf(ctx context.Context, m membership.Member) (*membership.Minor, error) {
	for _, u := range m.PeerURLs {
		var versions peerVersions
		if err := o.get(ctx, u, "/version", &versions); err != nil {
			o.log("failed to get the cluster version from a peer", u, err)
			continue
		}
		if err := versions.checkNotOld(u); err != nil {
			return nil, err
		}
		v, err := membership.ParseMinor(versions.Cluster)
		if err != nil {
			o.log("peer has not determined the cluster version yet", u, err)
			continue
		}
		return &v, nil
	}
	return nil, nil
}

// downgradeEnabled reports whether a downgrade is in progress, according to the first member that responds.
func (o Options) downgradeEnabled(ctx context.Context, members []membership.Member, own uint64) bool {
	for _, m := range members {
		if m.ID == own {
			continue
		}
		for _, u := range m.PeerURLs {
			var enabled bool
			if err := o.get(ctx, u, "/downgrade/enabled", &enabled); err != nil {
				o.log("failed to get the downgrade status from a peer", u, err)
				continue
			}
			return enabled
		}
	}
	return false
}
