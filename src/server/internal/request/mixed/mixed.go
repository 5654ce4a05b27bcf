// Package mixed keeps a member consistent with etcd peers that apply entries which quoin rejects.
//
// etcd before 3.7 lacks some checks, depending on the patch release (legacy.Check). It acknowledges such an entry, so rejecting it here
// would protect nothing and lose a write. The rules are:
//
//  1. This member's clients get every check before their request is proposed, so that it does not enter the log.
//  2. An entry that fails only for checks that the etcd peers lack is applied. If they differ, its proposer counts, because the client
//     got that result. The database is then flushed, so that no replay of the WAL decides again.
//  3. Otherwise the entry is rejected. It is in doubt if a peer may have applied it anyway: one that skips permissions during an alarm,
//     one whose release is unknown, or one that ran another release at that time. Linearizable requests then wait until the data is
//     compared. The member stops serving if any voter differs, because a majority of quoin members does not undo etcd's acknowledgment.
//  4. A version is not proof, since distributions backport checks. So the hashes are also compared after the other such entries,
//     without waiting. There a majority decides.
//
// An entry that every release rejects delays nothing, nor does any once the member has caught up with peers that all run quoin.
package mixed

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/apply"
	"quoin.dev/server/auth"
	"quoin.dev/server/config"
	"quoin.dev/server/internal/base/applied"
	"quoin.dev/server/internal/base/stopper"
	"quoin.dev/server/internal/legacy"
	"quoin.dev/server/internal/request/readindex"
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
	Users   *auth.Store
	// Alarmed reports whether any alarm is active.
	Alarmed func() bool
	// Peers lists the other members by ID.
	Peers func() []uint64
	// Release returns the etcd release of a peer, or "" for quoin. known is false until the peer has connected.
	Release func(id uint64) (release string, known bool)
	// Compare takes this member out of service if a majority has other data. ServesKeys then fails.
	Compare    func(context.Context)
	ServesKeys func() error
	// CompareWith does so if one peer has other data. It may take minutes, and returns false if it must be repeated.
	CompareWith func(ctx context.Context, id uint64) (done bool)
}

// Arbiter implements the rules of the package.
type Arbiter struct {
	Deps
	started time.Time
	// steady is what the peers ran before a read index that this member has reached. It has no unknown peer.
	steady atomic.Pointer[[]peer]
	// due requests a comparison with the majority.
	due atomic.Bool
	// contested is the index of the last entry that requires a comparison with each peer.
	contested atomic.Uint64
	// Requests wait while compared < doubted. Both are log indexes.
	doubted  atomic.Uint64
	compared applied.Index
}

// New returns an Arbiter. The caller must start Run.
func New(d Deps) *Arbiter { return &Arbiter{Deps: d, started: time.Now()} }

type peer struct {
	id      uint64
	release string
	known   bool
}

func (p peer) unknown() bool { return !p.known }

func (a *Arbiter) peers() (all []peer) {
	for _, id := range a.Peers() {
		release, known := a.Release(id)
		all = append(all, peer{id, release, known})
	}
	return all
}

// isSteady reports whether the entries from now on were committed while the peers ran what they run now.
func (a *Arbiter) isSteady(peers []peer) bool {
	steady := a.steady.Load()
	return len(peers) == 0 || steady != nil && slices.Equal(*steady, peers)
}

// Overrules reports whether the entry at index must be applied although it has failed with err. Only the apply loop calls it.
func (a *Arbiter) Overrules(s *apply.State, r *pb.InternalRaftRequest, index uint64, err error) bool {
	if !a.Dialect.MaySkipChecks() {
		return false
	}
	if waives(s, legacy.Laxest, r) {
		a.awaitPeers()
	}
	peers := a.peers()
	e := evidence{state: s, request: r, err: err, peers: peers, steady: a.isSteady(peers)}
	v := e.verdict()
	switch v {
	case waived:
		etcd, _ := e.precedents()
		a.Logger.Warn("applied a request that only the etcd members allow; it will fail once all members run quoin",
			zap.String("user", r.GetHeader().GetUsername()), zap.Uint64("index", index), zap.String("etcd-version", etcd[0]), zap.Error(err))
		a.due.Store(true)
	case checked:
		a.due.Store(true)
	case overtaken:
		a.due.Store(true)
		a.doubted.Store(index)
	case contested:
		a.contested.Store(index)
		a.doubted.Store(index)
	}
	return v == waived
}

// awaitPeers waits for the peers to connect, but only just after the start, when the WAL is replayed.
func (a *Arbiter) awaitPeers() {
	for time.Since(a.started) < a.Config.RequestTimeout() && slices.ContainsFunc(a.peers(), peer.unknown) {
		if !a.Stopper.Sleep(connectPoll) {
			return
		}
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

// Run compares the hashes when that is due, until ctx ends. etcd members read their whole databases for it, so comparisons with the
// majority take at most a tenth of the time unless requests are waiting.
func (a *Arbiter) Run(ctx context.Context) {
	var rested time.Time
	stopComparing := func() {}
	for due := false; ; {
		a.observePeers(ctx)
		index := a.doubted.Load() // first, since Overrules stores it last
		contested := a.contested.Load() > a.compared.Load()
		due = a.due.Swap(false) || due
		if !a.Stopper.Sleep(a.Config.Raft.ElectionTimeout) { // the peers apply the entry meanwhile
			return
		}
		begun := time.Now()
		if index == a.compared.Load() && begun.Before(rested) {
			continue
		}
		if contested {
			stopComparing()
			stopComparing = a.compareWithEach(ctx)
		}
		if due {
			a.Compare(ctx)
		}
		a.compared.Advance(index)
		due, rested = false, time.Now().Add(9*time.Since(begun))
	}
}

// compareWithEach compares with all peers concurrently. It waits only for the first attempts, and for a limited time, so that one hung
// peer does not block requests. Unfinished comparisons continue until stop is called.
func (a *Arbiter) compareWithEach(ctx context.Context) (stop context.CancelFunc) {
	ctx, stop = context.WithCancel(ctx)
	peers := a.Peers()
	attempted := make(chan struct{}, len(peers))
	for _, id := range peers {
		a.Stopper.Go(func() {
			done := a.CompareWith(ctx, id)
			attempted <- struct{}{}
			for !done && a.Stopper.Sleep(a.Config.RequestTimeout()) && ctx.Err() == nil {
				done = a.CompareWith(ctx, id)
			}
		})
	}
	limited, cancel := context.WithTimeout(ctx, 2*a.Config.RequestTimeout())
	defer cancel()
	for range peers {
		if a.Stopper.Await(limited, attempted) != nil {
			break
		}
	}
	return stop
}

// observePeers updates steady.
func (a *Arbiter) observePeers(ctx context.Context) {
	if !a.Dialect.MaySkipChecks() {
		return
	}
	if peers := a.peers(); !a.isSteady(peers) {
		a.steady.Store(nil)
		if !slices.ContainsFunc(peers, peer.unknown) && a.Reads.Wait(ctx) == nil {
			a.steady.Store(&peers)
		}
	}
}
