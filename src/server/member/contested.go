package member

import (
	"context"
	"slices"
	"sync"

	"go.uber.org/zap"

	"quoin.dev/server/internal/safety/standing"
	"quoin.dev/storage/state/membership"
)

// settleContest compares a member that an earlier release has left as contested with each voter. A majority proves nothing, because it
// may lack the same write.
func (m *Member) settleContest(ctx context.Context) {
	if !m.standing.State().Contested || m.abstains() {
		return
	}
	voters := m.topology.Voters()
	agreed := make([]bool, len(voters))
	var comparing sync.WaitGroup
	for i, id := range voters {
		comparing.Go(func() { agreed[i] = id == m.id || m.agreesWith(ctx, id) })
	}
	comparing.Wait()
	if !slices.Contains(agreed, false) {
		m.standing.Send(standing.Uncontest)
	}
}

// agreesWith reports whether a peer has the same data. If it has other keys, this member stops serving its own.
func (m *Member) agreesWith(ctx context.Context, peer uint64) bool {
	scan, _ := m.hashTimes()
	timeout := m.recheckTimeout() + scan
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err := m.checker.CompareWith(ctx, peer, timeout, func(_ error, differs bool) {
		if differs {
			m.logger.Error("this member rejected a request that etcd may have acknowledged, and now differs from a peer; compare their keys before you rebuild one",
				zap.String("peer-id", membership.FormatID(peer)))
			m.standing.Send(standing.Lack)
		}
		if differs || m.transport.ActiveSince(peer).IsZero() {
			cancel()
		}
	})
	return err == nil
}
