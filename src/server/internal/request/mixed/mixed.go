// Package mixed keeps a member consistent with etcd peers that lack some of quoin's checks. README.md has the design.
package mixed

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/pkg/sleep"
	"quoin.dev/server/internal/consensus/readindex"
	"quoin.dev/server/internal/request/proposal"
	"quoin.dev/storage/state/apply"
	"quoin.dev/storage/state/auth"
	"quoin.dev/storage/state/legacy"
	"quoin.dev/storage/state/membership"
)

// Peers applies the rules that depend on the releases of the other members. The exported fields are its dependencies.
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
	// RunsQuoin reports whether a peer is known to run quoin.
	RunsQuoin func(id uint64) bool

	// etcdIsPast means that every entry that an etcd member may have proposed is applied.
	etcdIsPast atomic.Bool
}

// observeInterval is less than the time that etcd needs to start and to serve a client.
const observeInterval = time.Second

// Run follows which programs the peers run, until ctx ends.
func (p *Peers) Run(ctx context.Context) {
	for p.observe(ctx); sleep.For(ctx, observeInterval) == nil; {
		p.observe(ctx)
	}
}

func (p *Peers) observe(ctx context.Context) {
	ids := p.IDs()
	runsEtcd := func(id uint64) bool { return p.Release(id) != "" }
	unknown := func(id uint64) bool { return !p.RunsQuoin(id) }
	switch {
	case slices.ContainsFunc(ids, runsEtcd):
		p.etcdIsPast.Store(false)
	case !p.etcdIsPast.Load() && !slices.ContainsFunc(ids, unknown):
		p.etcdIsPast.Store(p.Reads.Wait(ctx) == nil)
	}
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

// Allow decides about an entry for which apply.State.EtcdMayAllow holds. It returns false only if the peers show that the entry was
// never acknowledged.
func (p *Peers) Allow(s *apply.State, r *pb.InternalRaftRequest) bool {
	releases := p.precedents(r)
	if len(releases) == 0 {
		return !p.etcdIsPast.Load()
	}
	return slices.ContainsFunc(releases, func(release string) bool { return s.Allows(release, r) })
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
