package bootstrap

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"quoin.dev/server/membership"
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
	err := ErrNoAnswer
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
	body, header, err := o.get(ctx, peerURL, "/members")
	if err != nil {
		return remoteCluster{}, err
	}
	r := remoteCluster{from: peerURL, rejoins: header.Get(membership.ProcessHeader) != ""}
	if r.clusterID, err = membership.ParseID(header.Get(membership.ClusterIDHeader)); err != nil {
		return remoteCluster{}, fmt.Errorf("the response has no valid cluster ID: %w", err)
	}
	if err := json.Unmarshal(body, &r.members); err != nil {
		return remoteCluster{}, fmt.Errorf("cannot decode the member list: %w", err)
	}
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

// get returns the body of a successful response. The body is limited to maxBodyBytes.
func (o Options) get(ctx context.Context, base, path string) ([]byte, http.Header, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.TrimSuffix(base, "/")+path, nil)
	if err != nil {
		return nil, nil, err
	}
	request.Header.Set(membership.ProcessHeader, "starting")
	response, err := o.Client.Do(request)
	if err != nil {
		return nil, nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, nil, fmt.Errorf("GET %s%s: status %s", base, path, response.Status)
	}
	body, err := io.ReadAll(io.LimitReader(response.Body, maxBodyBytes+1))
	if err != nil {
		return nil, nil, err
	}
	if len(body) > maxBodyBytes {
		return nil, nil, fmt.Errorf("GET %s%s: more than %d bytes", base, path, maxBodyBytes)
	}
	return body, response.Header, nil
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
		body, _, err := o.get(ctx, u, "/version")
		if err != nil {
			o.log("failed to get the cluster version from a peer", u, err)
			continue
		}
		var versions peerVersions
		if err := json.Unmarshal(body, &versions); err != nil {
			o.log("failed to decode the version response of a peer; check that the URL is a peer URL", u, err)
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
			body, _, err := o.get(ctx, u, "/downgrade/enabled")
			if err != nil {
				o.log("failed to get the downgrade status from a peer", u, err)
				continue
			}
			return strings.TrimSpace(string(body)) == "true"
		}
	}
	return false
}
