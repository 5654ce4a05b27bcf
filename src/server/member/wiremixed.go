package member

import (
	"context"
	"sync"

	"go.uber.org/zap"

	"quoin.dev/server/internal/request/mixed"
	"quoin.dev/storage/state/legacy"
)

func (m *Member) wireMixed(ctx context.Context) {
	atStart := m.surveyReleases(ctx)
	m.mixed = &mixed.Peers{
		Logger: m.logger.WithOptions(zap.WrapCore(twentyEachMinute)), Reads: m.reads, Dialect: m.proposer.Dialect,
		View: m.store.View, Users: m.store.Auth, IDs: m.topology.Others,
		RunsQuoin: func(id uint64) bool {
			software, _ := m.transport.Software(id)
			return software != ""
		},
		Release: func(id uint64) string {
			if release, connected := m.transport.EtcdVersion(id); connected {
				return release
			}
			return atStart[id]
		},
	}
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
