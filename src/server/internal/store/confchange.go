package store

import (
	"fmt"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// ConfChangeOf decodes the membership change in a log entry. It panics if the entry is damaged.
func ConfChangeOf(e *raftpb.Entry) *raftpb.ConfChange {
	change := new(raftpb.ConfChange)
	if err := proto.Unmarshal(e.GetData(), change); err != nil {
		panic(fmt.Sprintf("member: configuration change at log entry %d does not decode (%v); the log is damaged, restore this "+
			"member from a snapshot or remove it and add it again", e.GetIndex(), err))
	}
	return change
}
