package repair

import (
	"context"
	"errors"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/data/aside"
	"quoin.dev/server/internal/data/datadir"
)

// This file decides whether a repair is attempted.

// Attempts bounds the repairs of one start. The record of repairs has only those that finished, so it would not end a loop in which
// none does.
type Attempts struct {
	// MaxRepairs is --max-repairs.
	MaxRepairs uint

	repairs uint
}

// Recover repairs the damage for which the directory failed to open, and returns nil if the caller should open it again. It returns
// failure if that is no damage or the bound is exceeded, and otherwise the error of Repairer.Repair.
func (a *Attempts) Recover(ctx context.Context, r Repairer, failure error) error {
	damaged, ok := errors.AsType[*datadir.Damage](failure)
	if !ok || a.repairs > a.MaxRepairs {
		return failure
	}
	defer r.Client.CloseIdleConnections()
	repaired, err := r.Repair(ctx, damaged)
	if err != nil {
		return err
	}
	if repaired {
		a.repairs++
	}
	return nil
}

// Repaired reports whether Recover has repaired anything.
func (a *Attempts) Repaired() bool { return a.repairs > 0 }

// OutvotedObstacle returns why an outvoted member may not discard its data and rejoin, or nil. checkPeers returns why its peers do not
// allow that.
func OutvotedObstacle(cfg *config.Config, setAside *aside.Store, checkPeers func() error) error {
	if !cfg.Cluster.AutoRejoin {
		return errors.New("--auto-rejoin is false")
	}
	return errors.Join(setAside.Admit(OutvotedDamage(cfg)), checkPeers())
}
