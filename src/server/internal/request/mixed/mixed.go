// Package mixed keeps a member consistent with etcd peers that apply entries which quoin rejects.
//
// etcd before 3.7 lacks some checks, depending on the patch release (legacy.Check). It acknowledges such an entry, so rejecting it here
// would protect nothing and lose a write. The rules are:
//
//  1. This member's clients get every check before their request is proposed, so that it does not enter the log.
//  2. An entry that fails only for checks that the etcd peers lack is applied. If they differ, its proposer counts, because the client
//     got that result. The database is then flushed, so that no replay of the WAL decides again.
//  3. Without etcd peers every check holds, as in earlier quoin releases. But the others may have applied the entry while they still had
//     one. So linearizable requests wait until the hashes are compared, and a member that is outvoted stops serving.
//  4. A version is not proof, since distributions backport checks. So the hashes are also compared after rule 2, without waiting.
//
// An entry that every release rejects delays nothing.
package mixed

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/apply"
	"quoin.dev/server/config"
	"quoin.dev/server/internal/base/applied"
	"quoin.dev/server/internal/base/stopper"
	"quoin.dev/server/internal/legacy"
	"quoin.dev/server/internal/request/proposal"
	"quoin.dev/server/internal/request/readindex"
	"quoin.dev/storage/mvcc"
)

// connectPoll is how often a member that has just started checks whether its peers have connected.
const connectPoll = 20 * time.Millisecond

// Deps are the dependencies of an Arbiter.
type Deps struct {
	Config  *config.Config
	Logger  *zap.Logger
	Stopper *stopper.Stopper
	Reads   readindex.Waiter
	Dialect legacy.Dialect
	View    func(func(*apply.State) error) error
	// Authenticates reports whether authentication is enabled.
	Authenticates func() bool
	// Peers lists the other members by ID.
	Peers func() []uint64
	// Release returns the etcd release of a peer, or "" for quoin. known is false until the peer has connected.
	Release func(id uint64) (release string, known bool)
	// Compare takes this member out of service if a majority has other data. ServesKeys then fails.
	Compare    func(context.Context)
	ServesKeys func() error
}

// Arbiter implements the rules of the package.
type Arbiter struct {
	Deps
	started time.Time
	due     chan struct{} // capacity 1: a token means that a comparison is due
	// Requests wait while compared < doubted. Both are log indexes.
	doubted  atomic.Uint64
	compared applied.Index
}

// New returns an Arbiter. The caller must start Run.
func New(d Deps) *Arbiter { return &Arbiter{Deps: d, started: time.Now(), due: make(chan struct{}, 1)} }

// Admit precedes the permission check of a client's request, and brings the state up to date for it. It rejects a transaction whose
// reads would fail here while the etcd peers apply its writes.
func (a *Arbiter) Admit(ctx context.Context, r *pb.InternalRaftRequest) error {
	revisions := apply.RevisionsBesideWrites(r.Txn)
	if len(revisions) == 0 && !(a.Authenticates() && a.Dialect.Old()) || !slices.ContainsFunc(a.Dialect.EtcdPeers(), legacy.ForeignReads.SkippedBy) {
		return nil
	}
	if err := a.Reads.Wait(ctx); err != nil {
		return err
	}
	return a.View(func(s *apply.State) error { return s.CheckRevisions(revisions) })
}

// Overrules reports whether the entry at index must be applied although it has failed with err. Only the apply loop calls it.
func (a *Arbiter) Overrules(s *apply.State, r *pb.InternalRaftRequest, index uint64, err error) bool {
	if !a.Dialect.MaySkipChecks() {
		return false
	}
	badRead := (errors.Is(err, mvcc.ErrCompacted) || errors.Is(err, mvcc.ErrFutureRevision)) && len(apply.RevisionsBesideWrites(r.Txn)) > 0
	contested := s.Waives(legacy.Laxest, r)
	if contested || r.Txn != nil && len(a.Dialect.EtcdPeers()) > 0 && (badRead || a.Authenticates()) { // a read may have been denied
		defer a.schedule()
	}
	if !contested && !badRead {
		return false
	}
	switch release, proposed := a.precedent(proposal.RequestID(r)); {
	case s.Waives(release, r):
		a.Logger.Warn("applied a request that only the etcd members allow; it will fail once all members run quoin",
			zap.String("user", r.GetHeader().GetUsername()), zap.Uint64("index", index), zap.String("etcd-version", release), zap.Error(err))
		return true
	case contested && release == "" && len(a.Peers()) > 0,
		badRead && release != "" && !proposed: // a compaction has overtaken Admit
		a.doubted.Store(index)
		a.schedule()
	}
	return false
}

// precedent returns the release of the etcd peer that proposed a request, or else of any, or else "". Just after the start, when the WAL
// is replayed, it waits for the peers to connect.
func (a *Arbiter) precedent(request uint64) (release string, proposed bool) {
	for {
		complete := true
		for _, id := range a.Peers() {
			theirs, known := a.Release(id)
			if complete = complete && known; theirs == "" {
				continue
			}
			if release = theirs; proposal.MayBeFrom(request, id) {
				return release, true
			}
		}
		if complete || time.Since(a.started) > a.Config.RequestTimeout() || !a.Stopper.Sleep(connectPoll) {
			return release, false
		}
	}
}

func (a *Arbiter) schedule() {
	select {
	case a.due <- struct{}{}:
	default:
	}
}

// Await returns once no applied entry is in doubt. It fails if the comparison has taken the member out of service.
func (a *Arbiter) Await(ctx context.Context) error {
	index := a.doubted.Load()
	if a.compared.Load() >= index {
		return nil
	}
	done := make(chan struct{})
	defer a.compared.After(index, func() { close(done) })()
	return cmp.Or(a.Stopper.Await(ctx, done), a.ServesKeys())
}

// Run compares the hashes when that is due, until ctx ends. etcd members read their whole databases for it, so it takes at most a tenth
// of the time unless requests are waiting.
func (a *Arbiter) Run(ctx context.Context) {
	var rested time.Time
	for a.Stopper.Await(ctx, a.due) == nil {
		index := a.doubted.Load()
		if !a.Stopper.Sleep(a.Config.Raft.ElectionTimeout) { // the peers apply the entry meanwhile
			return
		}
		begun := time.Now()
		if index == a.compared.Load() && begun.Before(rested) {
			a.schedule()
			continue
		}
		a.Compare(ctx)
		a.compared.Advance(index)
		rested = time.Now().Add(9 * time.Since(begun))
	}
}
