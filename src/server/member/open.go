package member

import (
	"cmp"
	"errors"

	"go.uber.org/zap"

	"quoin.dev/pkg/meter"

	"quoin.dev/server/internal/cluster/autocluster"
	"quoin.dev/server/internal/data/datadir"
	"quoin.dev/server/internal/data/store"
	"quoin.dev/server/internal/safety/repair"
)

// NewRepairTracker returns a value for Options.Repairs, for callers that cannot import its package.
func NewRepairTracker() *repair.Tracker { return new(repair.Tracker) }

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
	o.Repairs = cmp.Or(o.Repairs, new(repair.Tracker))
	attempts := repair.Attempts{MaxRepairs: o.Config.Storage.MaxRepairs}
	for {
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
		up := new(hooks)
		b := newBaseLayer(o, up)
		d, err := openDataLayer(o, b, up)
		var m *Member
		if err == nil {
			m, err = wire(o, b, d, up)
		}
		b.Repairs.NoteUnacknowledged() // also after a failure, since these files may have filled the disk
		if err == nil {
			b.Repairs.NoteStart(d.dir, attempts.Repaired())
			return m, nil
		}
		b.closeConnections()
		d.closeFiles()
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
			err = d.dir.Condemn(repair.OutvotedDamage(o.Config))
		}
		if err := attempts.Recover(o.Context, newRepairer(o, b), err); err != nil {
			return nil, err
		}
	}
}

func newRepairer(o Options, b baseLayer) repair.Repairer {
	return repair.Repairer{
		Logger: b.logger, Tracker: b.Repairs.Tracker, Aside: b.aside, Client: b.peers.HTTP, FS: o.DataFS, WALOptions: b.walOptions(o),
		Loader: o.loader, Timeout: b.Config.RequestTimeout(), RequestSpace: b.reserve.RequestForDatabase,
	}
}
