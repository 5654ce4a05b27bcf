package forcenew

import (
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// PartnerURLs returns the peer URLs of the other voter if the survivor is one of two, and otherwise nil.
//
// Every quorum of two voters includes both. So the survivor's log has all that they committed, and the partner cannot continue
// alone. That must hold for every membership from the survivor's commit index on, because the partner may have committed more: an entry
// there that adds a third voter, or removes the survivor, may have created a quorum without it. Learners are in no quorum.
func (s Survivor) PartnerURLs() (urls []string) {
	members, partner := s.Members.Copy(discard{}), uint64(0)
	atMostTwo := func() (votes bool) {
		for _, m := range members.Members() {
			switch {
			case m.IsLearner:
			case m.ID == s.ID:
				votes = true
			case partner != 0 && partner != m.ID:
				return false
			default:
				partner, urls = m.ID, append(urls, m.PeerURLs...)
			}
		}
		return votes
	}
	for _, e := range s.Log.Entries {
		if e.GetType() != raftpb.EntryConfChange || e.GetIndex() <= s.Applied {
			continue
		}
		change := new(raftpb.ConfChange)
		if proto.Unmarshal(e.GetData(), change) != nil || e.GetIndex() > s.Log.HardState.GetCommit() && !atMostTwo() {
			return nil
		}
		_, _ = members.Apply(change) // the applier will reject the same changes
	}
	if !atMostTwo() {
		return nil
	}
	return urls
}
