// Package mixed keeps a member consistent with etcd peers that apply entries which quoin rejects.
// README.md has the design.
package mixed

import (
	"cmp"
	"context"
	"slices"
	"sync"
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
	// Release returns the etcd release of a peer, or "" for quoin. known is false until the peer has responded.
	Release func(id uint64) (release string, known bool)
	// Compare takes this member out of service if a majority has other data. ServesKeys then fails.
	Compare    func(context.Context)
	ServesKeys func() error
	// CompareWith does so if one peer has other data. It may take minutes, and returns false if it must be repeated.
	CompareWith func(ctx context.Context, id uint64) (done bool)
	// SetContested stores whether those comparisons are outstanding. Contested is what it stored before the start.
	SetContested func(bool)
	Contested    bool
}

// Arbiter implements the rules of the package.
type Arbiter struct {
	Deps
	// steady is what the peers ran before a read index that this member has reached. It has no unknown peer.
	steady atomic.Pointer[[]peer]
	// Requests wait while compared < doubts. Both count the entries that were in doubt.
	doubts   atomic.Uint64
	compared applied.Index

	// mu guards what follows, and changes of doubts. It is held across SetContested, so that an old result cannot erase a new doubt.
	mu      sync.Mutex
	pending work
	// stopComparing ends the comparisons with each peer, which a newer entry has outdated. Only Run sets it.
	stopComparing context.CancelFunc
}

// work is the comparisons that entries have made necessary, and that have not begun.
type work struct{ withMajority, withEach bool }

// New returns an Arbiter. The caller must start Run.
func New(d Deps) *Arbiter {
	a := &Arbiter{Deps: d, stopComparing: func() {}}
	if d.Contested {
		a.pending.withEach = true
		a.doubts.Add(1)
	}
	return a
}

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
	peers := a.peers()
	e := evidence{state: s, request: r, err: err, peers: peers, steady: a.isSteady(peers)}
	v := e.verdict()
	if v == waived {
		etcd, _ := e.precedents()
		a.Logger.Warn("applied a request that only the etcd members allow; it will fail once all members run quoin",
			zap.String("user", r.GetHeader().GetUsername()), zap.Uint64("index", index), zap.String("etcd-version", etcd[0]), zap.Error(err))
	}
	a.schedule(v)
	return v == waived
}

// schedule requests the comparisons that a verdict calls for.
func (a *Arbiter) schedule(v verdict) {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch v {
	case waived, checked:
		a.pending.withMajority = true
	case overtaken:
		a.pending.withMajority = true
		a.doubts.Add(1)
	case contested:
		a.SetContested(true) // before the database records the entry as applied
		a.pending.withEach = true
		a.doubts.Add(1)
	}
}

// take returns the pending work and the doubts that it settles. While resting, it does so only if requests are waiting.
func (a *Arbiter) take(resting bool) (w work, doubts uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	doubts = a.doubts.Load()
	if !resting || doubts > a.compared.Load() {
		w, a.pending = a.pending, work{}
	}
	if w.withEach {
		a.stopComparing()
	}
	return w, doubts
}

// Await returns once no applied entry is in doubt. It fails if the comparison has taken the member out of service.
func (a *Arbiter) Await(ctx context.Context) error {
	doubts := a.doubts.Load()
	if a.compared.Load() >= doubts {
		return nil
	}
	done := make(chan struct{})
	defer a.compared.After(doubts, func() { close(done) })()
	return cmp.Or(a.Stopper.Await(ctx, done), a.ServesKeys())
}

// Run compares the hashes when that is due, until ctx ends. etcd members read their whole databases for it, so comparisons with the
// majority take at most a tenth of the time unless requests are waiting.
func (a *Arbiter) Run(ctx context.Context) {
	var rested time.Time
	for {
		a.observePeers(ctx)
		w, doubts := a.take(time.Now().Before(rested))
		if !a.Stopper.Sleep(a.Config.Raft.ElectionTimeout) { // the peers apply the entry meanwhile
			return
		}
		if w == (work{}) {
			continue
		}
		begun := time.Now()
		if w.withEach {
			a.compareWithEach(ctx)
		}
		if w.withMajority {
			a.Compare(ctx)
		}
		a.compared.Advance(doubts)
		rested = time.Now().Add(9 * time.Since(begun))
	}
}

// compareWithEach compares with all peers concurrently. It waits only for the first attempts, and for a limited time, so that one hung
// peer does not block requests. Unfinished comparisons continue until stopComparing is called.
func (a *Arbiter) compareWithEach(ctx context.Context) {
	ctx, a.stopComparing = context.WithCancel(ctx)
	peers := a.Peers()
	attempted := make(chan struct{}, len(peers))
	var comparing sync.WaitGroup
	for _, id := range peers {
		comparing.Go(func() {
			done := a.CompareWith(ctx, id)
			attempted <- struct{}{}
			for !done && a.Stopper.Sleep(a.Config.RequestTimeout()) && ctx.Err() == nil {
				done = a.CompareWith(ctx, id)
			}
		})
	}
	a.Stopper.Go(func() {
		comparing.Wait()
		a.mu.Lock()
		defer a.mu.Unlock()
		allAgreed := ctx.Err() == nil && a.Stopper.Context().Err() == nil
		if allAgreed && !a.pending.withEach {
			a.SetContested(false)
		}
	})
	limited, cancel := context.WithTimeout(ctx, 2*a.Config.RequestTimeout())
	defer cancel()
	for range peers {
		if a.Stopper.Await(limited, attempted) != nil {
			break
		}
	}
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
