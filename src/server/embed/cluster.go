package embed

import (
	"slices"

	"quoin.dev/pkg/types"

	"quoin.dev/server/member"
)

// Cluster is a member's view of its cluster, as of its applied index.
type Cluster struct{ member *member.Member }

// ClusterMember is a member as its cluster knows it. One that was added and never started has no Name and no ClientURLs.
type ClusterMember struct {
	ID         types.ID `json:"id"`
	Name       string   `json:"name,omitempty"`
	PeerURLs   []string `json:"peerURLs"`
	ClientURLs []string `json:"clientURLs,omitempty"`
	IsLearner  bool     `json:"isLearner,omitempty"`
}

// IsStarted reports whether the member has ever run.
func (m *ClusterMember) IsStarted() bool { return m.Name != "" }

// ID identifies the cluster.
func (c Cluster) ID() types.ID { return types.ID(c.member.ClusterID) }

// ClientURLs are the addresses that all members advertise to clients, sorted.
func (c Cluster) ClientURLs() []string {
	var all []string
	for _, m := range c.Members() {
		all = append(all, m.ClientURLs...)
	}
	slices.Sort(all)
	return all
}

// Members lists the members by id.
func (c Cluster) Members() []*ClusterMember {
	var all []*ClusterMember
	for _, m := range c.member.Topology.Members() {
		all = append(all, &ClusterMember{ID: types.ID(m.ID), Name: m.Name, PeerURLs: m.PeerURLs, ClientURLs: m.ClientURLs, IsLearner: m.IsLearner})
	}
	return all
}

// Member returns the member with an id; nil if there is none.
func (c Cluster) Member(id types.ID) *ClusterMember {
	for _, m := range c.Members() {
		if m.ID == id {
			return m
		}
	}
	return nil
}
