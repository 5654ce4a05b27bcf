// Package store implements the v2 store on the keys of a v3 cluster. It provides files and directories with TTLs, and their
// history. Each conditional or plain write is one transaction. Package v2layout defines the keys.
//
// A v2 index is a v3 revision. All state is in the cluster, so any number of servers can share it.
//
// A function without I/O (decide.go) plans each write from the cluster's state. The transaction checks the plan's preconditions,
// and reads the state again if they fail (change.go). Most writes need no prior read: their assumptions, such as that the
// directory exists, become conditions of the transaction.
//
// Keys that other applications have written below the prefix are never changed (own.go).
package store

import (
	"cmp"
	"time"

	"quoin.dev/api/mvccpb"
	"quoin.dev/storage/v2layout"
)

// Node is a file or directory as the API shows it.
type Node struct {
	Key        string     `json:"key,omitempty"` // the path; empty for the root
	Value      *string    `json:"value,omitempty"`
	Dir        bool       `json:"dir,omitempty"`
	Expiration *time.Time `json:"expiration,omitempty"`
	TTL        int64      `json:"ttl,omitempty"` // in seconds, rounded up
	Nodes      []*Node    `json:"nodes,omitempty"`
	Modified   int64      `json:"modifiedIndex,omitempty"`
	Created    int64      `json:"createdIndex,omitempty"`
}

// Event is the response to a request, and the notification that waiters receive.
type Event struct {
	Action string `json:"action"`
	Node   *Node  `json:"node,omitempty"`
	Prev   *Node  `json:"prevNode,omitempty"`
	// Meta is the state of the cluster at the time of the response.
	Meta Meta `json:"-"`
}

// Meta holds the values for the response headers.
type Meta struct {
	Index   int64
	Term    uint64
	Cluster uint64
}

// Actions of an Event.
const (
	Get              = "get"
	Set              = "set"
	Create           = "create"
	Update           = "update"
	CompareAndSwap   = "compareAndSwap"
	Delete           = "delete"
	CompareAndDelete = "compareAndDelete"
	Expire           = "expire"
)

// node converts a v3 key to a Node.
func (s *Store) node(kv *mvccpb.KeyValue) *Node {
	path, dir := s.layout.Path(kv.Key)
	r := v2layout.Decode(kv.Value)
	n := &Node{Key: path, Dir: dir, Modified: kv.ModRevision, Created: created(kv, r)}
	if !dir {
		n.Value = &r.Value
	}
	n.expires(r.Expiration, s.now())
	return n
}

// created returns a node's created index. In v2 every set creates a new node, so this differs from the key's create revision.
func created(kv *mvccpb.KeyValue, r v2layout.Record) int64 {
	return cmp.Or(r.Created, kv.ModRevision)
}

func (n *Node) expires(at *time.Time, now time.Time) {
	if at == nil {
		return
	}
	n.Expiration = at
	if left := at.Sub(now); left > 0 {
		n.TTL = int64((left + time.Second - 1) / time.Second)
	}
}

// asDeleted returns the node as it appears in its delete event.
func (n *Node) asDeleted(index int64) *Node {
	return &Node{Key: n.Key, Dir: n.Dir, Modified: index, Created: n.Created}
}
