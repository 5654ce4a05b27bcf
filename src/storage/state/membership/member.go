// Package membership holds the cluster's membership state: its members, the removed members, and the cluster version.
package membership

import (
	"encoding/json"
	"time"

	"quoin.dev/storage/roster"
)

// The names below are re-exported from storage/roster, which offline tools also use.

// Member is one cluster member. Its JSON encoding is the stored format.
type Member = roster.Member

// FormatID formats an ID as it appears in rows, URLs, headers and logs.
func FormatID(id uint64) string { return roster.FormatID(id) }

// ParseID reads what FormatID writes.
func ParseID(s string) (uint64, error) { return roster.ParseID(s) }

// FoundingID is the id of a member of a new cluster.
func FoundingID(peerURLs []string, token string) uint64 { return roster.FoundingID(peerURLs, token) }

// AddedID is the id of a member that is added to a running cluster.
func AddedID(peerURLs []string, now time.Time) uint64 { return roster.AddedID(peerURLs, now) }

// ClusterID derives the ID of a new cluster from the IDs of its initial members.
func ClusterID(founders []uint64) uint64 { return roster.ClusterID(founders) }

// IDs lists the ids of members, in their order.
func IDs(members []Member) []uint64 { return roster.IDs(members) }

// ParseInitialCluster reads the members of a new cluster, in the order of their first log entries.
func ParseInitialCluster(initialCluster, token string) ([]Member, error) {
	return roster.ParseFounders(initialCluster, token)
}

// EncodeV2Store encodes the cluster as the v2 store image of a .snap file.
func (c *Cluster) EncodeV2Store() []byte {
	c.mu.RLock()
	version := c.version
	removed := sortedKeys(c.removed)
	c.mu.RUnlock()
	return roster.EncodeImage(c.Members(), removed, version)
}

func mustJSON(v any) []byte {
	b, err := json.Marshal(v)
	if err != nil {
		panic("membership: failed to encode JSON: " + err.Error())
	}
	return b
}
