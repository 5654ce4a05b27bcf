package datadir

import (
	"encoding/json"
	"maps"
	"path/filepath"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"quoin.dev/pkg/clusterurl"

	"quoin.dev/server/config"
	"quoin.dev/storage/snap"
	"quoin.dev/storage/state/membership"
	"quoin.dev/storage/stopped"
)

// listedMembers returns the newest member list outside of the WAL that is intact.
func (s *survey) listedMembers() []membership.Member {
	if len(s.DB.Members) > 0 && s.DB.Index >= s.From.Index {
		return s.DB.Members
	}
	entries, _ := s.FS.ReadDir(s.cfg.SnapDir())
	for _, e := range slices.Backward(entries) {
		if filepath.Ext(e.Name()) != ".snap" {
			continue
		}
		snapshot, err := snap.ReadFile(s.FS, filepath.Join(s.cfg.SnapDir(), e.Name()))
		if err != nil {
			continue
		}
		if image, err := membership.DecodeImage(snapshot.GetData()); err == nil && len(image.Members) > 0 {
			return image.Members
		}
	}
	if record := readRejoin(s.FS, s.cfg); record != nil {
		return record.Members
	}
	return s.DB.Members
}

// memberURLs returns where the files expect each member.
func (s *survey) memberURLs() map[uint64][]string {
	urls := map[uint64][]string{}
	for _, m := range s.listedMembers() {
		urls[m.ID] = m.PeerURLs
	}
	if s.Log != nil {
		for _, e := range s.Log.Entries {
			var m membership.Member
			switch change := stopped.ConfChangeIn(e); {
			case change == nil:
			case change.GetType() == raftpb.ConfChangeRemoveNode && e.GetIndex() <= s.Log.HardState.GetCommit():
				delete(urls, change.GetNodeId())
			case json.Unmarshal(change.GetContext(), &m) == nil:
				urls[m.ID] = slices.Concat(urls[m.ID], m.PeerURLs) // the change may have been rejected
			}
		}
	}
	return urls
}

// voterURLs returns the URLs of each other voter at the end of the log.
func (s *survey) voterURLs(self uint64) (voters [][]string) {
	urls := s.memberURLs()
	for _, id := range s.VotersInLog() {
		if id != self {
			voters = append(voters, urls[id])
		}
	}
	return voters
}

// peerURLs returns where the files expect the other members, and any other URLs in --initial-cluster.
func (s *survey) peerURLs(self uint64) (peers, hints []string) {
	urls := s.memberURLs()
	own := slices.Concat(urls[self], config.Strings(s.cfg.Cluster.InitialAdvertisePeerURLs))
	founders, _ := clusterurl.ParseFounders(s.cfg.Cluster.InitialCluster)
	delete(founders, s.cfg.Name)
	peers = without(slices.Collect(maps.Values(urls)), own)
	return peers, without(slices.Collect(maps.Values(founders)), slices.Concat(own, peers))
}

// without returns the sorted union of lists, except for some strings.
func without(lists [][]string, except []string) []string {
	all := slices.DeleteFunc(slices.Concat(lists...), func(s string) bool { return slices.Contains(except, s) })
	slices.Sort(all)
	return slices.Compact(all)
}

// idInDatabase returns the ID of the member with this one's name and a peer URL in common, or 0.
func (s *survey) idInDatabase() uint64 {
	own := config.Strings(s.cfg.Cluster.InitialAdvertisePeerURLs)
	for _, m := range s.DB.Members {
		if m.Name == s.cfg.Name && slices.ContainsFunc(m.PeerURLs, func(url string) bool { return slices.Contains(own, url) }) {
			return m.ID
		}
	}
	return 0
}

// startsWithoutPeers reports whether the member will have no other voter or learner. The log must have been read.
func (s *survey) startsWithoutPeers() bool {
	return s.forcePending() || len(s.MembersInLog()) == 1
}
