package salvage

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/pkg/vfs"
	"quoin.dev/storage/backend"
	"quoin.dev/storage/restore"
	"quoin.dev/storage/schema"
	"quoin.dev/storage/snap"
	"quoin.dev/storage/state/auth"
	"quoin.dev/storage/state/membership"
	"quoin.dev/storage/wal"
	"quoin.dev/utl/internal/offline"
	"quoin.dev/utl/internal/storefile"
)

// An identity describes the only member of the new directory, and where its log starts.
type identity struct {
	self        schema.Member
	cluster     uint64
	removed     []uint64
	version     string
	index, term uint64
}

func (id *identity) confState() *raftpb.ConfState {
	return &raftpb.ConfState{Voters: []uint64{id.self.ID}}
}

// finishDatabase completes the report, and turns the replayed state into that of a cluster with one member.
func (j *job) finishDatabase(s *state, d *doubts) (*identity, error) {
	r := &j.report
	id, err := j.keepOneMember(s, d)
	if err != nil {
		return nil, err
	}
	if err := j.nameMissing(s, d); err != nil {
		return nil, err
	}
	j.reportLosses(s, d)
	if err := j.secureAuth(s, d); err != nil {
		return nil, err
	}
	for _, a := range d.Alarms.List(pb.AlarmType_NONE) {
		schema.DeleteAlarm(d.DB, a)
		addf(&r.Notes, "The %v alarm of member %x was cleared. The member raises it again if its cause remains.", a.GetAlarm(), a.GetMemberID())
	}
	r.Keys, r.KeyCount, r.Revision = d.list(), d.KV.Keys(), d.KV.Revision()
	r.Lossless = len(r.LostRevisions)+len(r.LostEntries)+len(r.Losses)+len(r.Keys) == 0
	if r.StartRevision = r.Revision; !r.Lossless {
		r.StartRevision = max(r.Revision, s.highestSeen()) + j.BumpRevision
		restore.Bump(d.DB, r.StartRevision)
	}
	d.DB.CommitNewLog(backend.Applied{Index: id.index, Term: id.term, ConfState: id.confState()})
	return id, nil
}

// highestSeen returns the highest revision that a lost page is known to have held.
func (s *state) highestSeen() (revision int64) {
	for _, g := range s.gaps {
		revision = max(revision, g.from.Main)
	}
	return revision
}

func (j *job) reportLosses(s *state, d *doubts) {
	r := &j.report
	for _, g := range s.gaps {
		next := Range{uint64(g.from.Main), uint64(g.last())}
		if g.to == unknownEnd {
			next.To = 0
		}
		if n := len(r.LostRevisions); n > 0 && r.LostRevisions[n-1].To+1 >= next.From {
			r.LostRevisions[n-1].To = next.To
		} else {
			r.LostRevisions = append(r.LostRevisions, next)
		}
	}
	switch r.Verified = s.trust == backend.Verified; s.trust {
	case backend.Suspect:
		addf(&r.Losses, "The database has damage that could not be located. Any key, lease, user or role may be wrong or missing.")
	case backend.Unsealed:
		addf(&r.Notes, "Parts of the data have no checksums, as when etcd or an earlier release wrote them last. "+
			"Their structure was checked, but their contents could not be verified.")
	}
	if s.lost[backend.Lease] != nil {
		addf(&r.Losses, "Leases may be missing, or may exist again after they were revoked.")
	}
	if s.lost[backend.AuthUsers] != nil {
		addf(&r.Losses, "Users may be missing or outdated, or may exist again after they were deleted. Review them: %q.", d.Auth.View().Users())
	}
	if s.lost[backend.AuthRoles] != nil {
		addf(&r.Losses, "Roles may be missing or outdated, or may exist again after they were deleted. Review them: %q.", d.Auth.View().Roles())
	}
	if len(r.LostEntries) > 0 {
		addf(&r.Losses, "The lost entries may also have changed leases, users, roles and permissions.")
	}
	n := 0
	for id := range d.Replaced {
		if d.Leases.Exists(id) {
			n++
		}
	}
	if n > 0 {
		addf(&r.Losses, "Leases that keys refer to were missing (%d). They were created again with a TTL of %d seconds.", n, offline.ReplacementTTLSeconds)
	}
}

// secureAuth makes sure that no loss turns authentication off, or locks everybody out, unless the operator has asked for that.
func (j *job) secureAuth(s *state, d *doubts) error {
	v := d.Auth.View()
	roles, _ := v.RolesOf(auth.Root)
	hasRoot := slices.Contains(roles, auth.Root)
	incomplete := s.trust != backend.Verified || len(j.report.LostEntries) > 0 || authLost(s)
	mayBeOn := s.flagLost || incomplete && j.log.authenticated || hasRoot && (s.trust == backend.Suspect || s.lost[backend.Auth] != nil)
	switch enabled := v.Enabled(); {
	case enabled && hasRoot, !enabled && !mayBeOn:
		if j.report.AuthEnabled = enabled; !enabled && incomplete {
			addf(&j.report.Notes, "Authentication is disabled in what is left. If you had enabled it, enable it again before clients connect.")
		}
	case j.DisableAuth:
		d.Auth.Disable()
		addf(&j.report.Losses, "Authentication data is lost, and --disable-auth has disabled authentication. "+
			"Set it up again before clients connect.")
	case hasRoot:
		j.report.AuthEnabled = true
		addf(&j.report.Losses, "It is unknown whether authentication was enabled, so it is enabled now. "+
			"To change that, run `quoinctl auth disable --user root`, or salvage again with --disable-auth.")
		return d.Auth.Enable()
	default:
		return errors.New("authentication may have been enabled, and the root user is lost; " +
			"pass a snapshot that has it with --snapshot, or add --disable-auth to salvage the data without authentication")
	}
	return nil
}

// keepOneMember removes all other members. The new directory has forgotten its votes, and may differ from theirs.
func (j *job) keepOneMember(s *state, d *doubts) (*identity, error) {
	members, complete := d.Members.Members(), s.lost[backend.Members] == nil && s.placed
	if image, err := membership.DecodeImage(j.newestSnapshot().GetData()); err == nil && !complete {
		members = append(members, image.Members...)
	}
	self, err := j.findSelf(members)
	if err != nil {
		return nil, err
	}
	id := &identity{
		self: self, cluster: j.log.ids.GetClusterID(), version: d.Members.Version(),
		index: max(d.applied, j.log.reached) + 1, term: max(s.term, j.log.term, membership.BootstrapTerm) + 1,
	}
	others := slices.DeleteFunc(members, func(m schema.Member) bool { return m.ID == self.ID })
	if slices.ContainsFunc(others, func(m schema.Member) bool { return !m.IsLearner }) || !complete && len(j.log.voters) > 1 {
		j.loseEnd(d, d.applied) // the others may have committed more
		id.cluster = 0
	}
	if len(others) > 0 || id.cluster == 0 && j.log.ids.ClusterID != nil {
		id.cluster = rand.Uint64() | 1
		addf(&j.report.Notes, "The cluster had other members. The result is a new cluster of this member alone, with the cluster ID %x. "+
			"If the others have a quorum, discard the result: this member can repair itself from them. "+
			"Otherwise stop them, and add them again with empty data directories.", id.cluster)
	} else if id.cluster == 0 {
		id.cluster = membership.ClusterID([]uint64{self.ID})
		addf(&j.report.Notes, "The cluster ID was lost with the WAL. It is %x now, which is the old one unless the cluster began with other members.",
			id.cluster)
	}
	for _, m := range others {
		schema.RemoveMember(d.DB, m.ID)
	}
	id.self.IsLearner = false
	schema.PutMember(d.DB, id.self)
	v := d.DB.View()
	defer v.Close()
	if id.removed, err = schema.RemovedMembers(v); err == nil && slices.Contains(id.removed, self.ID) {
		err = fmt.Errorf("member %x was removed from its cluster; use `quoinutl snapshot restore` to create a new one", self.ID)
	}
	return id, err
}

// findSelf returns the member whose directory is salvaged.
func (j *job) findSelf(members []schema.Member) (self schema.Member, err error) {
	const defaultPeerURL, defaultToken = "http://localhost:2380", "etcd-cluster"
	id := j.log.ids.GetNodeID()
	if i := slices.IndexFunc(members, func(m schema.Member) bool { return m.ID == id }); i >= 0 {
		return members[i], nil
	}
	if id == 0 && len(members) > 0 {
		// Without the WAL, only the member list is left. Any of its members will do for a new cluster; it publishes its name at startup.
		if slices.ContainsFunc(members, func(m schema.Member) bool { return m.ID != members[0].ID }) {
			addf(&j.report.Notes, "The member's ID was lost with the WAL, so it takes that of member %x with the peer URLs %q. "+
				"Correct them with `quoinctl member update`.", members[0].ID, members[0].PeerURLs)
		}
		return members[0], nil
	}
	if json.Unmarshal(j.log.added[id], &self) == nil && len(self.PeerURLs) > 0 {
		self.ID = id
		return self, nil
	}
	self = schema.Member{PeerURLs: []string{defaultPeerURL}}
	self.ID = cmp.Or(id, membership.FoundingID(self.PeerURLs, defaultToken))
	addf(&j.report.Notes, "The member's peer URL was lost, and is %s now. Correct it with `quoinctl member update` before you add members.",
		defaultPeerURL)
	return self, nil
}

// newestSnapshot returns the newest readable .snap file of the original, or nil.
func (j *job) newestSnapshot() *raftpb.Snapshot {
	dir := filepath.Dir(storefile.InDataDir(j.DataDir))
	entries, _ := os.ReadDir(dir) // the files only add to what is known
	for _, e := range slices.Backward(entries) {
		if filepath.Ext(e.Name()) != ".snap" {
			continue
		}
		if s, err := snap.ReadFile(vfs.OS(), filepath.Join(dir, e.Name())); err == nil {
			return s
		}
	}
	return nil
}

// writeLog creates a WAL without entries, which starts at a raft snapshot of the database.
func (id *identity) writeLog(snapDir, walDir string) (err error) {
	metadata, err := (&pb.Metadata{NodeID: new(id.self.ID), ClusterID: new(id.cluster)}).MarshalVT()
	if err != nil {
		return err
	}
	dir, err := snap.Open(snapDir, snap.Options{})
	if err != nil {
		return err
	}
	err = dir.Save(&raftpb.Snapshot{
		Data:     membership.EncodeImage([]schema.Member{id.self}, id.removed, id.version),
		Metadata: &raftpb.SnapshotMetadata{Index: new(id.index), Term: new(id.term), ConfState: id.confState()},
	})
	if err != nil {
		return err
	}
	w, err := wal.Create(walDir, metadata, wal.Options{})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, w.Close()) }()
	if err := w.AppendSnapshot(wal.Mark{Index: id.index, Term: id.term, ConfState: id.confState()}); err != nil {
		return err
	}
	if err := w.Append(&raftpb.HardState{Term: new(id.term), Commit: new(id.index)}, nil); err != nil {
		return err
	}
	return w.Sync()
}
