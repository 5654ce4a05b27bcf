package workload

import (
	"fmt"
	"time"

	pb "quoin.dev/api/etcdserverpb"
)

// Subscribers keep watches on the keys of the mixed load open for the whole run. They never request progress and never give up on a quiet
// stream, so they depend on the server to keep events flowing.
type Subscribers struct {
	// Clients is how many there are, each with one watch; 0: 12.
	Clients int
}

// Name is "subscribers".
func (Subscribers) Name() string { return "subscribers" }

func (k Subscribers) bodies() []body {
	const attemptsPerSecond = 4
	return paced(or(k.Clients, 12), attemptsPerSecond, func(c *client, i int) {
		// The ranges differ, so a proxy cannot coalesce the watches and spreads them over the members.
		end := fmt.Append(prefixEnd(mixedPrefix), i)
		for c.next() {
			c.subscribe(&pb.WatchCreateRequest{Key: []byte(mixedPrefix), RangeEnd: end})
			c.move()
		}
	})
}

// subscribe watches until the server ends the watch or the load is over.
func (c *client) subscribe(r *pb.WatchCreateRequest) {
	s, err := c.openWatches()
	if err != nil {
		return
	}
	defer s.close(nil)
	w := newWatching(r, nil)
	if s.create(w) != nil {
		return
	}
	for s.err == nil && !w.canceled && c.pause(0) {
		s.pump(time.Now().Add(drainEvery))
	}
}
