package standing

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"quoin.dev/server/errs"
	"quoin.dev/server/internal/base"
	"quoin.dev/server/internal/base/health"
	"quoin.dev/server/internal/data/lineage"
)

// Deps are the dependencies of a Keeper.
type Deps struct {
	Logger  *zap.Logger
	Stopper *base.Stopper
	Health  *health.State
	// Store returns once a standing is on disk.
	Store func(lineage.Standing)
	// Compare is compare.Arbiter.Compare, and Pause the time between two that are not final.
	Compare func(context.Context) error
	Pause   time.Duration
	// PeerContests reports whether a voter that takes part in comparisons may lack a write that etcd has acknowledged.
	PeerContests func() bool
	// Obstacle returns why a repair would be refused, or nil. Repair stops the member for one, and returns the error that it gave.
	Obstacle, Repair func() error
	// Advice says how to end a dispute that no member can settle.
	Advice string
}

// Keeper holds the State of one member.
type Keeper struct {
	Deps
	current atomic.Pointer[State]
	wake    chan struct{} // capacity 1: a comparison may be due

	mu     sync.Mutex // orders the events, and guards logged; deliberately held across Store
	logged string     // the last evidence of a dispute, unless the member has been sound since

	decided chan struct{} // closed after first is set
	first   error         // the result of the comparison at startup
}

// New returns the Keeper of a member that has stored a standing. The caller must call Start and then Run, unless StartsOutvoted holds.
func New(d Deps, p Policy, stored lineage.Standing) *Keeper {
	k := &Keeper{Deps: d, wake: make(chan struct{}, 1), decided: make(chan struct{})}
	k.current.Store(new(restore(stored, p)))
	return k
}

// State returns the current state. It takes no lock.
func (k *Keeper) State() State { return *k.current.Load() }

// PrefersAlarm is Policy.PrefersAlarm.
func (k *Keeper) PrefersAlarm() bool { return k.State().policy.PrefersAlarm() }

// Start restores the conditions that the member had when it stopped.
func (k *Keeper) Start(alarmed bool) {
	k.Store(k.State().stored())
	if alarmed {
		k.Send(Raise)
	}
	k.send(begin, fmt.Errorf("%w: it differed from a peer's before the restart. Start the members that are down", errs.ErrUnconfirmed))
}

// Send handles an event, and returns once its effects are on disk.
func (k *Keeper) Send(e Event) { k.send(e, nil) }

// Alarmed handles a change of the CORRUPT alarm that names this member.
func (k *Keeper) Alarmed(raised bool) {
	if raised {
		k.Send(Raise)
	} else {
		k.Send(Disarm)
	}
}

// Undecided is compare.Findings.Undecided. Silence is no evidence: it neither starts nor ends a dispute.
func (k *Keeper) Undecided(reason error, disputed bool) {
	if disputed {
		k.send(Dispute, reason)
	}
	if k.Health.SetCompared() && !disputed {
		k.Logger.Warn("failed to compare this member's hash with a majority; serving requests and retrying", zap.Error(reason))
	}
}

// send is the only writer of the state, the stored standing, and the conditions Differs and Disputed. dispute is the evidence for the latter.
func (k *Keeper) send(e Event, dispute error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	last := k.State()
	s := step(last, e)
	k.current.Store(&s)
	if s.differs() {
		k.Health.SetDiffers(errs.ErrDiffers) // at once, since the disk may be slow
	}
	if s.stored() != last.stored() {
		k.Store(s.stored()) // before a dispute is reported, so that no restart ends it
	}
	if s.Status != Disputed {
		k.Health.Set(health.Disputed, nil)
	} else if dispute != nil {
		k.Health.Set(health.Disputed, fmt.Errorf("%w. %s", dispute, k.Advice))
	}
	if s.Status == Sound {
		k.logged = ""
	} else if e == Dispute && dispute != nil && dispute.Error() != k.logged {
		k.logged = dispute.Error()
		k.Logger.Warn("this member rejects key-value requests until a majority confirms its data; it still votes", zap.Error(dispute))
	}
	if !s.differs() {
		k.Health.SetDiffers(nil)
	}
	if s.due {
		select {
		case k.wake <- struct{}{}:
		default:
		}
	}
}
