package store

import (
	"fmt"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"quoin.dev/storage/backend"
)

// ConfChangeOf decodes the membership change in a log entry. It panics if the entry is damaged.
func ConfChangeOf(e *raftpb.Entry) *raftpb.ConfChange {
	change := new(raftpb.ConfChange)
	if err := proto.Unmarshal(e.GetData(), change); err != nil {
		panic(fmt.Sprintf("member: cannot decode the configuration change in raft log entry %d (%v): "+
			"the raft log is damaged; "+backend.RestoreAdvice, e.GetIndex(), err))
	}
	return change
}
