package membership

import (
	"fmt"

	"quoin.dev/storage/schema"
)

// SetAttributes records the name and client URLs that a member publishes at startup. For an unknown ID it changes nothing and
// returns false, since a removed member may still have published (etcd#20051).
func (c *Cluster) SetAttributes(id uint64, name string, clientURLs []string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	m, ok := c.members[id]
	if !ok {
		return false
	}
	m.Name, m.ClientURLs = name, clientURLs
	c.members[id] = m
	schema.PutMember(c.rows, m)
	return true
}

// SetVersion records the cluster version. A member with an older version must have stopped before, since it would misread what
// the others write. See CheckVersion.
func (c *Cluster) SetVersion(version string) {
	if err := c.options.CheckVersion(version); err != nil {
		panic("membership: " + err.Error())
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.version = version
	schema.PutClusterVersion(c.rows, version)
}

// Version returns the cluster version, "X.Y.0". It is empty until the leader has set it.
func (c *Cluster) Version() string {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.version
}

// SetDowngrade records the start or the end of a downgrade job.
func (c *Cluster) SetDowngrade(d Downgrade) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.downgrade = d
	schema.PutDowngrade(c.rows, d)
}

// Downgrade is the downgrade job, the zero value when there is none.
func (c *Cluster) Downgrade() Downgrade {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.downgrade
}

// CheckVersion returns an error if this member does not support the given cluster version.
func (c *Cluster) CheckVersion(cluster string) error { return c.options.CheckVersion(cluster) }

// CheckVersion refuses a cluster version that is newer than this member's. Patch levels do not count.
func (o Options) CheckVersion(cluster string) error {
	if o.Version == "" {
		return nil
	}
	local, err := ParseMinor(o.Version)
	if err != nil {
		return fmt.Errorf("cannot parse this member's version %q: %w", o.Version, err)
	}
	remote, err := ParseMinor(cluster)
	if err != nil {
		return fmt.Errorf("cannot parse the cluster version %q: %w", cluster, err)
	}
	if local.Compare(remote) < 0 {
		return fmt.Errorf("cluster version %s is newer than this member's version %s; "+
			"start the member with version %s or later, or downgrade the cluster first", cluster, o.Version, remote)
	}
	return nil
}
