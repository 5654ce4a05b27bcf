// Package mixed keeps a member consistent with etcd peers that lack some of quoin's checks. README.md has the design.
package mixed

import (
	"slices"

	"go.uber.org/zap"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/apply"
	"quoin.dev/server/auth"
	"quoin.dev/server/internal/legacy"
	"quoin.dev/server/internal/request/proposal"
	"quoin.dev/server/internal/request/readindex"
	"quoin.dev/server/membership"
)

// Peers applies the rules that depend on the releases of the other members. The fields are its dependencies.
type Peers struct {
	Logger  *zap.Logger
	Reads   readindex.Waiter
	Dialect legacy.Dialect
	View    func(func(*apply.State) error) error
	Users   *auth.Store
	// IDs lists the other members.
	IDs func() []uint64
	// Release returns the etcd release of a peer, or "" if it runs quoin or has not responded.
	Release func(id uint64) string
}

// Accepts reports whether raft may see a peer's messages. With authentication, that requires a release with all permission checks.
func (p *Peers) Accepts(id uint64) bool {
	if !p.Users.View().Enabled() || !p.Dialect.MaySkipChecks() {
		return true
	}
	err := legacy.CheckPermissions(p.Release(id))
	if err != nil {
		p.Logger.Error("ignoring a peer that lacks permission checks", zap.String("peer-id", membership.FormatID(id)), zap.Error(err))
	}
	return err == nil
}

// Allow decides about an entry for which apply.State.EtcdMayAllow holds. It returns false only if the etcd peers show that the entry was
// never acknowledged.
func (p *Peers) Allow(s *apply.State, r *pb.InternalRaftRequest) bool {
	releases := p.precedents(r)
	return len(releases) == 0 || slices.ContainsFunc(releases, func(release string) bool { return s.Allows(release, r) })
}

// precedents returns the release of the etcd peer that proposed a request, or else those of all etcd peers.
func (p *Peers) precedents(r *pb.InternalRaftRequest) (releases []string) {
	for _, id := range p.IDs() {
		release := p.Release(id)
		if release == "" {
			continue
		}
		if proposal.MayBeFrom(proposal.RequestID(r), id) {
			return []string{release}
		}
		releases = append(releases, release)
	}
	return releases
}
