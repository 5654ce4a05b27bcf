package compare

import (
	"context"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/base"
	"quoin.dev/server/internal/base/health"
	"quoin.dev/server/internal/consensus/readindex"
	"quoin.dev/server/internal/data/snapshotter"
	"quoin.dev/server/internal/data/store"
	"quoin.dev/server/internal/request/proposal"
	"quoin.dev/server/internal/safety/standing"
	"quoin.dev/storage/backend"
	"quoin.dev/storage/state/apply"
)

// compareInterval is the least time between two comparisons of the running hashes.
const compareInterval = 5 * time.Second

// Deps are the dependencies of an Arbiter.
type Deps struct {
	ID        uint64
	Config    *config.Config
	Logger    *zap.Logger
	Stopper   *base.Stopper
	Health    *health.State
	Store     *store.Store
	Reads     readindex.Waiter
	Snapshots *snapshotter.Snapshotter
	Alarms    proposal.Alarms
	Peers     *Remote
	Standing  *standing.Keeper
	// TimeoutError explains why a request that arrived at start timed out.
	TimeoutError func(start time.Time) error
}

// Arbiter runs the comparisons of a member and acts on them. It reports the results to the member's standing, raises the alarm, and
// withholds data that is in doubt from clients and peers.
type Arbiter struct {
	Deps
	checker  *Checker
	withheld sync.Map // by follower: the applied index at which its last snapshot was withheld
}

// New returns an Arbiter. It starts no background work.
func New(d Deps) *Arbiter {
	a := &Arbiter{Deps: d}
	host := Host{ID: d.ID, Store: d.Store, Applied: d.Store.Applied, Reads: d.Reads, Peers: d.Peers, Findings: a, Logger: d.Logger}
	a.checker = newChecker(host, optionsOf(d.Config))
	return a
}

func optionsOf(cfg *config.Config) Options {
	o := Options{Patience: cfg.RequestTimeout(), FullInterval: cfg.Storage.CorruptCheckTime}
	if cfg.Features.Enabled(config.FeatureCompactHashCheck) {
		o.CompactionInterval = cfg.Storage.CompactHashCheckTime
	}
	if !cfg.Explicit("corrupt-check-time") && o.FullInterval == 0 {
		o.RunningInterval = compareInterval
	}
	return o
}

// Run makes the periodic comparisons until ctx ends.
func (a *Arbiter) Run(ctx context.Context) { a.checker.Run(ctx) }

// Compare is standing.Deps.Compare. It has the results of Checker.Initial.
func (a *Arbiter) Compare(ctx context.Context) error {
	a.settleContest(ctx)
	return a.checker.Initial(ctx)
}

// Differs implements Findings.
func (a *Arbiter) Differs() { a.Standing.Send(standing.Suspect) }

// Undecided implements Findings.
func (a *Arbiter) Undecided(reason error, disputed bool) { a.Standing.Undecided(reason, disputed) }

// Disputed implements Findings.
func (a *Arbiter) Disputed() bool { return a.Standing.State().Status != standing.Sound }

// InDoubt is store.Deps.InDoubt.
func (a *Arbiter) InDoubt() bool {
	concerns := func(alarm *pb.AlarmMember) bool { return alarm.MemberID == a.ID || alarm.MemberID == unknownMember }
	return a.Disputed() || slices.ContainsFunc(a.Store.Alarms(pb.AlarmType_CORRUPT), concerns)
}

func (a *Arbiter) abstains() bool { return a.Standing.State().Status.Abstains() }

// hashTimes returns how long a slow peer takes to hash this member's data, in whole seconds: by reading the file, and from its running
// checksums, for which it walks the key index.
func (a *Arbiter) hashTimes() (scan, running time.Duration) {
	const bytesPerSecond, keysPerSecond = 32 << 20, 1_000_000
	a.Store.TryView(func(s *apply.State, b *backend.Backend) {
		running = time.Duration(s.KV.Keys()/keysPerSecond) * time.Second
		scan = running + time.Duration(b.SizeInUse()/bytesPerSecond)*time.Second
	})
	return scan, running
}
