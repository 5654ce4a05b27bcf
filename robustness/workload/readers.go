package workload

import "time"

// Readers is a workload that keeps sending linearizable reads of Mixed's keys to every member, even to one that does not respond.
//
// A read can be stale only if it was sent after a write that the member missed. Other clients rarely send such a read to a paused or
// partitioned member: they are still waiting for a call from before the fault, or have switched members.
type Readers struct {
	// Clients is the number of clients (default 10). They are spread evenly over the initial members. Rate is the reads per second of each
	// client (default 5).
	Clients int
	Rate    float64
}

// readerTimeout is shorter than an election, so that a member that resumes finds recent reads waiting.
const readerTimeout = 500 * time.Millisecond

// Name returns "readers".
func (Readers) Name() string { return "readers" }

func (k Readers) clientFuncs() []clientFunc {
	return paced(or(k.Clients, 10), or(k.Rate, 5), func(c *client, i int) {
		targets := c.w.opts.Targets
		c.target, c.pinned, c.timeout = targets[i%len(targets)], true, readerTimeout
		for c.next() {
			_, _ = c.read(prefixRequest(mixedPrefix))
		}
	})
}
