// Package membership holds the cluster's members, the removed members and the cluster version, and encodes them for each file.
package membership

import ()

// EncodeV2Store encodes the cluster as the v2 store image of a .snap file.
func (c *Cluster) EncodeV2Store() []byte {
	c.mu.RLock()
	version := c.version
	removed := sortedKeys(c.removed)
	c.mu.RUnlock()
	return EncodeImage(c.Members(), removed, version)
}
