package stopped

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// VotersInLog estimates the voting members at the end of the log. It also counts changes that were rejected.
func (f *Files) VotersInLog() []uint64 {
	if f.Log == nil {
		return nil
	}
	voters := slices.Clone(f.From.ConfState.GetVoters())
	for _, e := range f.Log.Entries {
		switch change := ConfChangeIn(e); {
		case change == nil:
		case change.GetType() == raftpb.ConfChangeRemoveNode:
			voters = slices.DeleteFunc(voters, func(id uint64) bool { return id == change.GetNodeId() })
		case change.GetType() == raftpb.ConfChangeAddNode && !slices.Contains(voters, change.GetNodeId()):
			voters = append(voters, change.GetNodeId())
		}
	}
	return voters
}

// MembersInLog estimates the sorted IDs of the voters and learners at the end of the log.
func (f *Files) MembersInLog() []uint64 {
	ids := idsOf(f.From.ConfState)
	for _, e := range f.Log.Entries {
		switch change := ConfChangeIn(e); {
		case change == nil || change.GetType() == raftpb.ConfChangeUpdateNode:
		case change.GetType() != raftpb.ConfChangeRemoveNode:
			ids = append(ids, change.GetNodeId())
		case e.GetIndex() <= max(f.Log.HardState.GetCommit(), f.DB.Index):
			ids = slices.DeleteFunc(ids, func(id uint64) bool { return id == change.GetNodeId() })
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// ConfChangeIn returns the membership change in an entry, or nil.
func ConfChangeIn(e *raftpb.Entry) *raftpb.ConfChange {
	if e.GetType() != raftpb.EntryConfChange {
		return nil
	}
	change := new(raftpb.ConfChange)
	if proto.Unmarshal(e.GetData(), change) != nil {
		return nil
	}
	return change
}

func idsOf(c *raftpb.ConfState) []uint64 { return slices.Concat(c.GetVoters(), c.GetLearners()) }
