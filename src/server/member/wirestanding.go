package member

import (
	"context"
	"errors"
	"slices"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/pkg/damage"
	"quoin.dev/pkg/vfs"

	"quoin.dev/server/config"
	"quoin.dev/server/errs"
	"quoin.dev/server/internal/data/lineage"
	"quoin.dev/server/internal/safety/standing"
	"quoin.dev/storage/mvcc"
)

// errOutvoted ends a start that finds the member outvoted.
var errOutvoted = errors.New("member: a majority has outvoted this member")

func (m *Member) wireStanding() error {
	m.standing = standing.New(standing.Deps{
		Logger: m.logger, Stopper: m.stopper, Health: m.health, Pause: m.cfg.RequestTimeout(),
		Store: func(s lineage.Standing) {
			m.fence.SetStanding(s)
			m.repairs.SetKeepsOutvoted(s.Outvoted)
		},
		Compare: func(ctx context.Context) error {
			m.settleContest(ctx)
			return m.checker.Initial(ctx)
		},
		PeerContests: m.fence.PeerContests, Advice: m.disputeAdvice(),
		Obstacle: func() error {
			if !m.cfg.Cluster.AutoRejoin {
				return errors.New("--auto-rejoin is false")
			}
			return errors.Join(m.aside.Admit(m.outvotedDamage()), m.fence.CheckPeers(m.id))
		},
		Repair: func() error {
			found := m.outvotedDamage()
			m.fatal(found)
			return found
		},
	}, policyOf(m.cfg), m.fence.Standing())
	if m.standing.State().Status == standing.Outvoted {
		return errOutvoted
	}
	return nil
}

// policyOf resolves the settings. An operator who has enabled one of etcd's checks expects what etcd does.
func policyOf(cfg *config.Config) standing.Policy {
	switch {
	case !cfg.Features.Enabled(config.FeatureInitialCorruptCheck):
		return standing.Unchecked
	case cfg.Features[config.FeatureCompactHashCheck], cfg.Storage.CorruptCheckTime > 0:
		return standing.Alarm
	case cfg.Features[config.FeatureInitialCorruptCheck]:
		return standing.Exit
	}
	return standing.Repair
}

func (m *Member) suspect() { m.standing.Send(standing.Suspect) }

func (m *Member) abstains() bool { return m.standing.State().Status.Abstains() }

// sendEither returns a function that sends one of two events.
func (m *Member) sendEither(on, off standing.Event) func(bool) {
	return func(set bool) { m.standing.Send(map[bool]standing.Event{true: on, false: off}[set]) }
}

// inDoubt is store.Deps.InDoubt. A start completes an interrupted installation before it has a standing.Keeper.
func (m *Member) inDoubt(walFS vfs.FS) bool {
	if m.standing != nil {
		concerns := func(a *pb.AlarmMember) bool { return a.MemberID == m.id || a.MemberID == 0 }
		return m.standing.State().Status != standing.Sound || slices.ContainsFunc(m.store.Alarms(pb.AlarmType_CORRUPT), concerns)
	}
	stored, err := lineage.Read(walFS, m.cfg.WALPath())
	return err != nil || stored != nil && stored.Standing.InDoubt
}

// setAside is store.Deps.SetAside. The file stays until an operator acknowledges it, as after a repair.
func (m *Member) setAside(fsys vfs.FS, path string) error {
	defer m.noteUnacknowledged()
	replaced := errors.New("a snapshot has replaced data that differed from a peer's")
	return m.aside.Keep(&damage.Error{Kind: damage.Outvoted, Err: replaced}, fsys, path)
}

func (m *Member) onInstalled() {
	m.standing.Send(standing.Installed)
	m.publisher.SnapshotInstalled()
	m.dir.FreeSpace()
}

// unlessAbstaining wraps a function that gives peers a hash.
func (m *Member) unlessAbstaining(hash func(revision int64) (mvcc.HashKV, error)) func(int64) (mvcc.HashKV, error) {
	return func(revision int64) (mvcc.HashKV, error) {
		if m.abstains() {
			return mvcc.HashKV{}, errs.ErrDiffers
		}
		return hash(revision)
	}
}
