package compare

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
func (a *Arbiter) settleContest(ctx context.Context) {
	if !a.Standing.State().Contested || a.abstains() {
		return
	}
	voters := a.Peers.Voters()
	agreed := make([]bool, len(voters))
	var comparing sync.WaitGroup
	for i, id := range voters {
		comparing.Go(func() { agreed[i] = id == a.ID || a.agreesWith(ctx, id) })
	}
	comparing.Wait()
	if !slices.Contains(agreed, false) {
		a.Standing.Send(standing.Uncontest)
	}
}

// agreesWith reports whether a peer has the same data. If it has other keys, this member stops serving its own.
func (a *Arbiter) agreesWith(ctx context.Context, peer uint64) bool {
	scan, _ := a.hashTimes()
	timeout := a.recheckTimeout() + scan
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err := a.checker.CompareWith(ctx, peer, timeout, func(_ error, differs bool) {
		if differs {
			a.Logger.Error("this member rejected a request that etcd may have acknowledged, and now differs from a peer; compare their keys before you rebuild one",
				zap.String("peer-id", membership.FormatID(peer)))
			a.Standing.Send(standing.Lack)
		}
		if differs || a.Peers.Transport.ActiveSince(peer).IsZero() {
			cancel()
		}
	})
	return err == nil
}
