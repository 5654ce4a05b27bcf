package datadir

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"sync"

	"go.etcd.io/raft/v3/raftpb"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/storage/state/legacy"
	"quoin.dev/storage/state/membership"
	"quoin.dev/storage/wal"
)

// checkLegacy rejects a directory of etcd 3.5 or older that this member must not take over.
func (s *survey) checkLegacy() (err error) {
	if s.DB.StorageVersion != "" {
		return nil
	}
	// A member without peers harms nobody, and neither does a restored one, whose cluster is new.
	if !s.usedByNewer() && s.versionIsOld() && s.logIsElected() && !s.startsWithoutPeers() {
		return fmt.Errorf("member: the data directory %s has a cluster version below 3.4, which is not supported. "+
			"It is unchanged, so start etcd on it again. Then run all members with etcd 3.4, upgrading one minor version at a time, "+
			"or save a snapshot and restore it on all members with `quoinutl snapshot restore`", s.cfg.DataDir)
	}
	// If quoin ran here last, any keys arrived after it took over, and the etcd members have them. A rollback leaves quoin's files in place.
	s.v2.Drop = s.v2.Drop || s.usedByQuoin() && !s.OwnUnsealed
	s.v2.Checked = s.LastIndex()
	s.v2Loss, err = s.v2.Check(s.SnapshotFile().GetData(), s.Log.Entries)
	if err != nil {
		return fmt.Errorf("member: %w", err)
	}
	return nil
}

// checkLegacyPeers rejects a takeover from an old release while a peer is running that is too old.
func (d *Dir) checkLegacyPeers() error {
	s := d.found
	exposed := legacy.Is(s.DB.Version) || s.DB.AuthEnabled && legacy.MaySkipChecks(s.DB.Version)
	if !exposed || !s.takesOverAmongPeers() {
		return nil
	}
	urls, _ := s.peerURLs(s.claim().MemberID)
	refusals := make([]error, len(urls))
	var asking sync.WaitGroup
	for i, url := range urls {
		asking.Go(func() { refusals[i] = s.checkPeer(url, d.PeerVersion(url)) })
	}
	asking.Wait()
	if err := cmp.Or(refusals...); err != nil {
		return fmt.Errorf("member: %w. The data directory is unchanged", err)
	}
	return nil
}

// takesOverAmongPeers reports whether etcd has run on the directory last, as one of several members.
func (s *survey) takesOverAmongPeers() bool {
	return s.Log != nil && (s.DB.Unsealed || !s.usedByQuoin()) && s.logIsElected() && !s.startsWithoutPeers()
}

func (s *survey) checkPeer(url, release string) error {
	if err := legacy.CheckPermissions(release); err != nil && s.DB.AuthEnabled {
		return fmt.Errorf("the peer %s: %w", url, err)
	}
	return legacy.CheckPeer(url, release, s.DB.Version)
}

// usedByNewer reports whether the files hold something that etcd 3.4 does not write. The cluster version alone does not tell: a new
// cluster has 3.0, and a restored one that of its snapshot, until all members are up.
func (s *survey) usedByNewer() bool {
	return s.DB.Term != 0 || slices.ContainsFunc(s.Marks, func(m wal.Mark) bool { return m.ConfState != nil }) || s.usedByQuoin()
}

func (s *survey) usedByQuoin() bool {
	return slices.ContainsFunc(wal.LineageFiles[:], func(name string) bool {
		_, err := s.WALFS.Stat(filepath.Join(s.cfg.WALPath(), name))
		return err == nil
	})
}

// versionIsOld reports whether the newest cluster version is below 3.4. It may be only in the log. If there is none yet, the format
// of the requests decides.
func (s *survey) versionIsOld() bool {
	version, hasV2 := s.DB.Version, false
	for _, e := range s.Log.Entries {
		if e.GetType() != raftpb.EntryNormal {
			continue
		}
		var r pb.InternalRaftRequest
		if old, err := legacy.ParseV2(e.GetData()); err == nil {
			hasV2 = true
			if translated, _ := old.Translate(); translated.GetClusterVersionSet() != nil {
				version = old.Value
			}
		} else if r.UnmarshalVTUnsafe(e.GetData()) == nil && (r.ClusterVersionSet != nil || r.ClusterMemberAttrSet != nil) {
			return false
		}
	}
	return legacy.Undecided(version) && (version != "" || hasV2)
}

// firstVersion returns the first decided cluster version in a snapshot, which may be nil, and the entries after it. Without one, the
// result is undecided.
func firstVersion(from *raftpb.Snapshot, entries []*raftpb.Entry) string {
	image, _ := membership.DecodeImage(from.GetData())
	version := image.Version
	for _, e := range entries {
		if !legacy.Undecided(version) {
			break
		}
		if e.GetType() != raftpb.EntryNormal {
			continue
		}
		r := new(pb.InternalRaftRequest)
		if old, err := legacy.ParseV2(e.GetData()); err == nil {
			r, _ = old.Translate()
		} else if r.UnmarshalVT(e.GetData()) != nil {
			continue
		}
		version = r.GetClusterVersionSet().GetVer()
	}
	return version
}
