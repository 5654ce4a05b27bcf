package member

import (
	"context"
	"sync"

	"go.uber.org/zap"

	"quoin.dev/server/internal/legacy"
	"quoin.dev/server/internal/request/mixed"
	"quoin.dev/server/internal/safety/standing"
)

func (m *Member) wireArbiter(ctx context.Context) {
	atStart := m.surveyReleases(ctx)
	m.arbiter = mixed.New(mixed.Deps{
		Config: m.cfg, Logger: m.logger.WithOptions(zap.WrapCore(twentyEachMinute)), Stopper: m.stopper, Reads: m.reads,
		Dialect: m.proposer.Dialect, View: m.store.View, Users: m.store.Auth, Alarmed: func() bool { return len(m.Alarms()) > 0 },
		Peers: m.topology.Others, CompareWith: m.compareWith, ServesKeys: m.ServesKeys,
		Compare: func(ctx context.Context) { m.recheck(ctx) },
		Release: func(id uint64) (string, bool) {
			if release, connected := m.transport.EtcdVersion(id); connected {
				return release, true
			}
			release, ok := atStart[id]
			return release, ok
		},
		Contested:    m.standing.State().Contested,
		SetContested: m.sendEither(standing.Contest, standing.Uncontest),
	})
}

// surveyReleases returns the releases of the peers that run an etcd before 3.7. The first entries may be applied before those connect.
func (m *Member) surveyReleases(ctx context.Context) map[uint64]string {
	if !m.proposer.Dialect.MaySkipChecks() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, m.cfg.PeerDialTimeout())
	defer cancel()
	releases := map[uint64]string{}
	var mu sync.Mutex // guards releases
	var asking sync.WaitGroup
	for _, id := range m.topology.Others() {
		asking.Go(func() {
			if release := m.peers.Version(ctx, m.topology.PeerURLs(id)...).Server; legacy.ForeignReads.SkippedBy(release) {
				mu.Lock()
				defer mu.Unlock()
				releases[id] = release
			}
		})
	}
	asking.Wait()
	return releases
}
