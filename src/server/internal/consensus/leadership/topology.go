package leadership

import (
	"slices"
	"time"

	"quoin.dev/storage/state/membership"
)

// This file tells which members the cluster has and which of them are connected to this one.

// Topology combines the applied membership with the state of the peer connections.
type Topology struct {
	ID uint64 // of this member
	// Cluster returns the current membership. Installing a snapshot replaces it.
	Cluster func() *membership.Cluster
	// ActiveSince returns since when a peer has been connected, or zero if it is not.
	ActiveSince func(id uint64) time.Time
	// Stalled reports whether the disk of this member or of a connected peer is known to be stalled. Such a member responds to
	// heartbeats and serves clients, but stores nothing, so it can neither complete a quorum nor lead.
	Stalled func(id uint64) bool
}

// Members lists the members by id.
func (v Topology) Members() []membership.Member { return v.Cluster().Members() }

// Voters lists the ids of the members that are not learners.
func (v Topology) Voters() []uint64 {
	var ids []uint64
	for _, member := range v.Members() {
		if !member.IsLearner {
			ids = append(ids, member.ID)
		}
	}
	return ids
}

// Others lists the ids of all members except this one.
func (v Topology) Others() (ids []uint64) {
	for _, member := range v.Members() {
		if member.ID != v.ID {
			ids = append(ids, member.ID)
		}
	}
	return ids
}

// PeerURLs returns the peer URLs of a member, or nil if it is unknown.
func (v Topology) PeerURLs(id uint64) []string {
	member, _ := v.Cluster().Member(id)
	return member.PeerURLs
}

// ConnectedSince reports whether a peer has been connected without interruption since the given time.
func (v Topology) ConnectedSince(id uint64, since time.Time) bool {
	active := v.ActiveSince(id)
	return !active.IsZero() && active.Before(since)
}

// QuorumConnected reports whether this member and the peers connected since the given time are a majority of the voters.
func (v Topology) QuorumConnected(since time.Time) bool {
	voters, connected := v.Voters(), 0
	for _, id := range voters {
		if id == v.ID || v.ConnectedSince(id, since) {
			connected++
		}
	}
	return connected > len(voters)/2
}

// QuorumStalled reports whether a majority of the voters is connected, but only if those with a stalled disk count.
func (v Topology) QuorumStalled() bool {
	voters := v.Voters()
	connected := v.connected(voters)
	return len(connected) > len(voters)/2 && len(slices.DeleteFunc(connected, v.Stalled)) <= len(voters)/2
}

// Electable reports whether this member is one of several voters and is connected to enough of them to win an election.
func (v Topology) Electable() bool {
	voters := v.Voters()
	return slices.Contains(voters, v.ID) && len(voters) > 1 && len(v.connected(voters)) > len(voters)/2
}

// connected returns those of ids that are this member or a connected peer.
func (v Topology) connected(ids []uint64) []uint64 {
	return slices.DeleteFunc(slices.Clone(ids), func(id uint64) bool { return id != v.ID && v.ActiveSince(id).IsZero() })
}
