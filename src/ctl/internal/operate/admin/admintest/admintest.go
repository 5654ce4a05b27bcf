// Package admintest has an in-memory cluster for testing the commands that use package admin.
package admintest

import (
	"context"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/client"
	"quoin.dev/ctl/internal/observe/diagnosis"
	"quoin.dev/ctl/internal/operate/admin"
)

// Node is the state of one member.
type Node struct {
	Listed *client.Member
	// Status is what the member reports. Survey sets its leader.
	Status *client.StatusResponse
	Down   bool
	// Software is reported while the member is up.
	Software diagnosis.Software
}

// Cluster is a list of members. The first voting member that is up leads, if there is a quorum.
type Cluster struct {
	Nodes  []*Node
	Raised []*client.AlarmMember
	// Changes lists the requests that changed something.
	Changes []string
	// AfterChange, if set, is called after each change. Its error replaces the response, as if that had been lost.
	AfterChange func() error
}

// New returns a healthy cluster of node1 at 10.0.0.1 with the ID 1, and so on.
func New(size int) *Cluster {
	c := &Cluster{}
	for i := 1; i <= size; i++ {
		c.Nodes = append(c.Nodes, &Node{Status: &client.StatusResponse{Header: &pb.ResponseHeader{}}, Listed: &client.Member{
			ID: uint64(i), Name: fmt.Sprint("node", i),
			PeerURLs: []string{fmt.Sprintf("http://10.0.0.%d:2380", i)}, ClientURLs: []string{fmt.Sprintf("http://10.0.0.%d:2379", i)},
		}})
	}
	return c
}

// Node returns the member with an ID, or nil.
func (c *Cluster) Node(id uint64) *Node {
	if i := slices.IndexFunc(c.Nodes, func(n *Node) bool { return n.Listed.ID == id }); i >= 0 {
		return c.Nodes[i]
	}
	return nil
}

// Stall makes a member report that its disk is stalled.
func (c *Cluster) Stall(id uint64) {
	c.Node(id).Status.Errors = []string{"etcdserver: this member's disk is stalled: a write took longer than the election timeout"}
}

// Leader returns the ID of the leader, or 0 without a quorum.
func (c *Cluster) Leader() uint64 {
	voters := slices.DeleteFunc(slices.Clone(c.Nodes), func(n *Node) bool { return n.Listed.IsLearner })
	quorum := admin.Quorum(len(voters))
	if up := slices.DeleteFunc(voters, func(n *Node) bool { return n.Down }); len(up) >= quorum {
		return up[0].Listed.ID
	}
	return 0
}

// Changed records a change and returns its response.
func (c *Cluster) Changed(format string, args ...any) error {
	c.Changes = append(c.Changes, fmt.Sprintf(format, args...))
	if c.AfterChange == nil {
		return nil
	}
	return c.AfterChange()
}

// Survey is like that of admin.Cluster.
func (c *Cluster) Survey(ctx context.Context) (clusterID uint64, members admin.Members, err error) {
	if c.Leader() == 0 {
		return 0, nil, admin.ErrNoQuorum
	}
	for _, n := range c.Nodes {
		m := diagnosis.Member{Listed: proto.CloneOf(n.Listed), Trouble: "connection refused"}
		if !n.Down {
			m.Status, m.Trouble = proto.CloneOf(n.Status), ""
			m.Status.Leader, m.Software = c.Leader(), n.Software
		}
		members = append(members, admin.Member{Member: m})
	}
	return 0xc1, members, ctx.Err()
}

// Alarms is like that of admin.Cluster.
func (c *Cluster) Alarms(context.Context) ([]*client.AlarmMember, error) { return c.Raised, nil }
