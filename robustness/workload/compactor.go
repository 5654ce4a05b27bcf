package workload

import pb "quoin.dev/api/etcdserverpb"

// Compactor is a workload that compacts periodically, a fixed distance behind the current revision.
type Compactor struct {
	// Rate is the compactions per second (default 0.5). Behind is the number of revisions to keep (default 200).
	Rate   float64
	Behind int64
}

// Name returns "compactor".
func (Compactor) Name() string { return "compactor" }

func (k Compactor) clientFuncs() []clientFunc {
	// Each round is two calls.
	return paced(1, 2*or(k.Rate, 0.5), func(c *client, _ int) {
		for c.next() {
			a, err := c.read(getRequest("head"))
			if err != nil || !c.next() {
				continue
			}
			if revision := a.Header.GetRevision() - or(k.Behind, 200); revision > 0 {
				_, _ = c.compact(&pb.CompactionRequest{Revision: revision, Physical: c.chance(2)})
			}
		}
	})
}
