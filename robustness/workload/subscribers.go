package workload

import (
	"fmt"
	"time"

	pb "quoin.dev/api/etcdserverpb"
)

// Subscribers is a workload that keeps watches on the keys of the mixed workload open for the whole run. Its clients never request progress
// and never give up on an idle stream, so they depend on the server to keep events flowing.
type Subscribers struct {
	// Clients is the number of clients, each with one watch (default 12).
	Clients int
}

// Name returns "subscribers".
func (Subscribers) Name() string { return "subscribers" }

func (k Subscribers) clientFuncs() []clientFunc {
	const attemptsPerSecond = 4
	return paced(or(k.Clients, 12), attemptsPerSecond, func(c *client, i int) {
		// The ranges differ, so a proxy cannot coalesce the watches and spreads them over the members.
		end := fmt.Append(prefixEnd(mixedPrefix), i)
		for c.next() {
			c.subscribe(&pb.WatchCreateRequest{Key: []byte(mixedPrefix), RangeEnd: end})
			c.switchTarget()
		}
	})
}

// subscribe watches until the server closes the watch or the workload stops.
func (c *client) subscribe(r *pb.WatchCreateRequest) {
	s, err := c.openWatches()
	if err != nil {
		return
	}
	defer s.close(nil)
	w := newWatchState(r, nil)
	if s.create(w) != nil {
		return
	}
	for s.err == nil && !w.canceled && c.pause(0) {
		s.pump(time.Now().Add(drainInterval))
	}
}
