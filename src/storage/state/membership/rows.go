package membership

import (
	"fmt"
	"slices"

	"quoin.dev/storage/backend"
	"quoin.dev/storage/schema"
)

// Load returns the cluster that the stored rows describe; it persists further changes into rows.
func Load(stored schema.Reader, rows schema.Writer, o Options) (*Cluster, error) {
	c := New(rows, o)
	members, err := schema.Members(stored)
	if err != nil {
		return nil, fmt.Errorf("membership: %w", err)
	}
	for _, m := range members {
		c.members[m.ID] = m
	}
	removed, err := schema.RemovedMembers(stored)
	if err != nil {
		return nil, fmt.Errorf("membership: %w", err)
	}
	for _, id := range removed {
		// A crash of an old version can leave a member in both buckets. Treat it as removed (etcd#20967).
		delete(c.members, id)
		c.removed[id] = true
	}
	if err := c.repairLearnerFlags(stored); err != nil {
		return nil, fmt.Errorf("membership: %w", err)
	}
	if c.version = schema.ClusterVersion(stored); c.version != "" {
		if err := o.CheckVersion(c.version); err != nil {
			return nil, fmt.Errorf("membership: %w", err)
		}
	}
	if c.downgrade, err = schema.ReadDowngrade(stored); err != nil {
		return nil, fmt.Errorf("membership: %w", err)
	}
	return c, nil
}

// repairLearnerFlags corrects the learner flags from raft's ConfState, which is stored in the same transaction. Before 3.5.20,
// etcd did not record a learner's promotion in its row (etcd#19557). Before 3.5.31, updating a learner marked its row as a voter
// (etcd#21694).
func (c *Cluster) repairLearnerFlags(stored schema.Reader) error {
	view, ok := stored.(interface {
		Applied() (backend.Applied, error)
	})
	if !ok {
		return nil
	}
	applied, err := view.Applied()
	if err != nil {
		return err
	}
	for id, m := range c.members {
		isLearner := slices.Contains(applied.ConfState.GetLearners(), id)
		isVoter := slices.Contains(applied.ConfState.GetVoters(), id)
		if isLearner == isVoter || m.IsLearner == isLearner { // a member unknown to raft comes from a restored snapshot
			continue
		}
		m.IsLearner = isLearner
		c.members[id] = m
		schema.PutMember(c.rows, m) // goes to disk with the next batch
	}
	return nil
}
