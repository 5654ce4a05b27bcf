package datadir

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/membership"
	"quoin.dev/storage/v2request"
	"quoin.dev/storage/wal"
)

// checkNotOld rejects the directory of an etcd member older than 3.5 that has peers. They would crash on this member's first entry,
// at every start. A member without peers harms nobody, and neither does a restored one, whose cluster is new.
func (s *survey) checkNotOld() error {
	// Once 3.4 has purged a segment, its log cannot be read, because its snapshot records lack the members. That is no damage.
	if s.usedByNewer() || !s.versionIsOld() || s.logErr == nil && (!s.logIsElected() || s.startsWithoutPeers()) {
		return nil
	}
	s.logErr = nil
	return fmt.Errorf("member: the data directory %s belongs to a cluster of etcd 3.4 or older, which is not supported. "+
		"It is unchanged, so start etcd on it again. Then upgrade the cluster one minor version at a time to etcd 3.6, "+
		"or save a snapshot and restore it on all members with `quoinutl snapshot restore`", s.cfg.DataDir)
}

// usedByNewer reports whether the files hold something that etcd 3.4 does not write. The cluster version alone does not tell: a new
// cluster has 3.0, and a restored one that of its snapshot, until all members are up.
func (s *survey) usedByNewer() bool {
	return s.db.Term != 0 || len(idsOf(s.from.ConfState)) > 0 || slices.ContainsFunc(wal.LineageFiles[:], func(name string) bool {
		_, err := s.walFS.Stat(filepath.Join(s.cfg.WALPath(), name))
		return err == nil
	})
}

// versionIsOld reports whether the newest cluster version is below 3.5. It may be only in the log. If there is none yet, the format
// of the requests decides.
func (s *survey) versionIsOld() bool {
	version, hasV2 := s.db.version, false
	for _, e := range cmp.Or(s.log, new(wal.Contents)).Entries {
		if e.GetType() != raftpb.EntryNormal {
			continue
		}
		var r pb.InternalRaftRequest
		if old, err := v2request.Parse(e.GetData()); err == nil {
			hasV2 = true
			if translated, _ := old.Translate(); translated.GetClusterVersionSet() != nil {
				version = old.Value
			}
		} else if r.UnmarshalVTUnsafe(e.GetData()) == nil && (r.ClusterVersionSet != nil || r.ClusterMemberAttrSet != nil) {
			return false
		}
	}
	minor, err := membership.ParseMinor(version)
	if err != nil {
		return hasV2
	}
	return minor.Compare(membership.Minor{Major: 3, Minor: 5}) < 0
}
