package member

import (
	"cmp"
	"context"
	"errors"

	"go.uber.org/zap"

	"quoin.dev/pkg/meter"

	"quoin.dev/server/internal/base/health"
	"quoin.dev/server/internal/cluster/autocluster"
	"quoin.dev/server/internal/data/datadir"
	"quoin.dev/server/internal/data/store"
	"quoin.dev/server/internal/safety/repair"
)

// The types that describe damage and its repair.
type (
	// RepairTracker records damage, repairs and scrubs. The zero value is ready to use.
	RepairTracker = repair.Tracker
	// RepairStatus is a copy of what a RepairTracker knows.
	RepairStatus = repair.Status
	// RepairProgress describes the repair that is in progress.
	RepairProgress = repair.Progress
)

// open returns a member that is wired but does not run yet. It repairs damaged files first.
func open(o Options) (*Member, error) {
	o = o.withFileSystems()
	if o.Lock != nil {
		return openRepaired(o)
	}
	o.Lock = &datadir.Lock{Config: o.Config, Logger: o.Logger, FS: o.DataFS, WALFS: o.FS}
	m, err := openRepaired(o)
	if err != nil {
		o.Lock.Release()
		return nil, err
	}
	m.lock = o.Lock
	return m, nil
}

// openRepaired takes o.Lock, and keeps it through all repairs.
func openRepaired(o Options) (*Member, error) {
	o.Tasks = cmp.Or(o.Tasks, meter.NewTasks(cmp.Or(o.Logger, zap.NewNop())))
	o.loader = store.NewLoader()
	o.loader.Tasks = o.Tasks
	o.Repairs = cmp.Or(o.Repairs, new(RepairTracker))
	for repairs := uint(0); ; {
		if err := o.Lock.Take(); err != nil {
			if stopped := o.Lock.Await(o.Context); stopped != nil {
				return nil, errors.Join(err, stopped)
			}
		}
		if o.Auto != nil {
			if err := o.Auto.Prepare(o.Context); err != nil {
				return nil, err
			}
		}
		m := newMember(o)
		err := m.wire(o)
		m.noteUnacknowledged() // also after a failure, since these files may have filled the disk
		if err == nil {
			m.noteRepairs(repairs > 0)
			return m, nil
		}
		m.close()
		if errors.Is(err, autocluster.ErrStartOver) {
			continue
		}
		if datadir.IsLocked(err) {
			if stopped := o.Lock.Await(o.Context); stopped != nil {
				return nil, errors.Join(err, stopped)
			}
			continue
		}
		if errors.Is(err, errOutvoted) {
			err = m.dir.Condemn(m.outvotedDamage())
		}
		// The record of repairs has only those that finished, so it would not end a loop in which none does.
		damaged, ok := errors.AsType[*datadir.Damage](err)
		if !ok || repairs > o.Config.Storage.MaxRepairs {
			return nil, err
		}
		repairer := repair.Repairer{
			Logger: m.logger, Tracker: m.repairs, Aside: m.aside, Client: m.peers.HTTP, FS: o.DataFS, WALOptions: m.walOptions(o), Loader: o.loader,
			Timeout: m.cfg.RequestTimeout(), RequestSpace: func(bytes int64) { m.reserve.Request(m.databaseDir(), bytes) },
		}
		repaired, err := repairer.Repair(o.Context, damaged)
		m.peers.HTTP.CloseIdleConnections()
		if err != nil {
			return nil, err
		}
		if repaired {
			repairs++
		}
	}
}

// noteRepairs tells the tracker what a successful start has done about damage.
func (m *Member) noteRepairs(repaired bool) {
	if finding := m.dir.Forgot(); finding != "" {
		m.repairs.Rejoining(finding)
		return
	}
	if repaired {
		m.repairs.Repaired()
	}
	if m.dir.Dropped != nil {
		m.repairs.Found(m.dir.Dropped)
		m.repairs.Repaired()
	}
}

// settleRepairs ends a rejoin, and releases the files that were set aside, once the member is part of a quorum.
func (m *Member) settleRepairs() {
	if m.stopper.Await(context.Background(), m.ready) != nil {
		return
	}
	m.aside.Settle()
	m.noteUnacknowledged()
	if !m.dir.Rejoins() {
		return
	}
	if err := m.dir.EndRejoin(); err != nil {
		m.logger.Warn("failed to record a repair", zap.Error(err))
	}
	if m.dir.Forgot() != "" {
		m.repairs.Repaired()
	}
}

// newRepairServer returns the handler through which damaged peers get this member's database.
func (m *Member) newRepairServer() *repair.Server {
	return &repair.Server{
		Logger: m.logger, Running: m.stopper.Context(), Applied: m.store.Applied, Reads: m.reads, Node: m.node, Fence: m.fence,
		Members: m.fence.Members, IsPeer: m.fence.IsPeer, Size: m.store.SizeAhead, Open: m.snapshots.OpenForPeer,
		Timeout: m.cfg.RequestTimeout(), Unfit: func() error { return m.health.Check(health.SendToPeer) },
	}
}
