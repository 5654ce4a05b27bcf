package mixed

import (
	"context"
	"sync"
	"time"

	"quoin.dev/server/internal/consensus/leadership"
	"quoin.dev/server/internal/consensus/peerhttp"
	"quoin.dev/storage/state/legacy"
)

// Survey returns the releases of the peers that run an etcd before 3.7. The first entries may be applied before those connect.
func Survey(ctx context.Context, timeout time.Duration, topology leadership.Topology, peers peerhttp.Client) map[uint64]string {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	releases := map[uint64]string{}
	var mu sync.Mutex // guards releases
	var asking sync.WaitGroup
	for _, id := range topology.Others() {
		asking.Go(func() {
			if release := peers.Version(ctx, topology.PeerURLs(id)...).Server; legacy.ForeignReads.SkippedBy(release) {
				mu.Lock()
				defer mu.Unlock()
				releases[id] = release
			}
		})
	}
	asking.Wait()
	return releases
}
