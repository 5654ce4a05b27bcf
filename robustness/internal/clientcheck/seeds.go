package clientcheck

import (
	"slices"

	pb "quoin.dev/api/etcdserverpb"
)

// Seeds returns the puts that command-line tools have made before the application started.
func (c *Checker) Seeds() []*pb.PutRequest {
	defer c.lock()()
	return slices.Clone(c.seeds)
}

// noteSeed handles a connection that has closed.
func (c *instance) noteSeed(n *conn) {
	if n.onlyPut != nil && (c.routine.began == 0 || n.lonePut < c.routine.began) && len(c.seeds) < maxTracked {
		c.seeds = append(c.seeds, n.onlyPut)
	}
}
