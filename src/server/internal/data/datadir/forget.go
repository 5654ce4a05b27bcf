package datadir

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"path/filepath"
	"syscall"

	"go.etcd.io/raft/v3"
	"go.uber.org/zap"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/pkg/damage"
	"quoin.dev/pkg/vfs"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/data/lineage"
	"quoin.dev/storage/layout"
	"quoin.dev/storage/state/membership"
	"quoin.dev/storage/wal"
)

// A member gives up its WAL in many steps, and a half-emptied directory could pass for a member that remembers everything. So
// the decision is one atomic step: layout.Forget. While it exists, Open repeats all steps, and raft cannot run. It then becomes
// layout.Rejoin, which replaces the flags as the source of the identity until the leader's snapshot has arrived.

// rejoinRecord is the content of both files, as a line with a CRC-32 followed by JSON.
type rejoinRecord struct {
	MemberID    uint64              `json:"member"`
	ClusterID   uint64              `json:"cluster"`
	Incarnation uint64              `json:"incarnation"`
	Members     []membership.Member `json:"members"`
	WALDir      string              `json:"walDir"`
	Finding     string              `json:"finding"`
}

func checksumLine(body []byte) []byte { return fmt.Appendf(nil, "%08x", crc32.ChecksumIEEE(body)) }

// readRejoin returns nil unless layout.Rejoin is there and intact.
func readRejoin(fsys vfs.FS, cfg *config.Config) *rejoinRecord {
	data, _ := layout.Rejoin.Read(fsys, cfg.MemberDir())
	return parseRejoin(data)
}

func parseRejoin(data []byte) *rejoinRecord {
	sum, body, _ := bytes.Cut(data, []byte("\n"))
	record := new(rejoinRecord)
	if !bytes.Equal(sum, checksumLine(body)) || json.Unmarshal(body, record) != nil {
		return nil
	}
	return record
}

// Forget makes the next Open move all files aside, and start as a member that has lost its data. members is the cluster's current list.
func (d *Damage) Forget(clusterID uint64, members []membership.Member) error {
	if err := d.s.checkUnlocked(); err != nil {
		return err
	}
	return rejoinRecord{
		MemberID: d.Claim.MemberID, ClusterID: clusterID, Incarnation: d.Claim.Directory.Incarnation, Members: members,
		WALDir: walDirSetting(d.s.cfg), Finding: d.Found.Finding(),
	}.write(d.s.FS, d.s.cfg)
}

// Abandon is like Forget, for an intact directory that holds nothing of value. Raft must have stopped.
func (d *Dir) Abandon(memberID, clusterID uint64, members []membership.Member) error {
	return rejoinRecord{MemberID: memberID, ClusterID: clusterID, Members: members, WALDir: walDirSetting(d.Config)}.write(d.FS, d.Config)
}

func (r rejoinRecord) write(fsys vfs.FS, cfg *config.Config) error {
	body, err := json.Marshal(r)
	if err != nil {
		return err
	}
	return layout.Forget.Write(fsys, cfg.MemberDir(), fmt.Appendf(nil, "%s\n%s", checksumLine(body), body))
}

// completeForget carries out what Forget has decided, if anything.
func (d *Dir) completeForget() error {
	data, err := layout.Forget.Read(d.FS, d.Config.MemberDir())
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.ENOTDIR) {
		return fmt.Errorf("member: check for an interrupted repair: %w", err)
	}
	record := parseRejoin(data)
	if record == nil {
		return nil
	}
	if record.WALDir != walDirSetting(d.Config) {
		return fmt.Errorf("member: a repair of %s was interrupted, and --wal-dir has changed since; set it to %s again",
			d.Config.DataDir, record.WALDir)
	}
	if err := d.syncMarkers(); err != nil {
		return err
	}
	set, err := d.Aside.Begin(damage.WAL, cmp.Or(record.Finding, "the member bootstrapped an empty second cluster"))
	if err != nil {
		return err
	}
	if err := set.Move(d.FS, databaseFiles(d.FS, d.Config, true)...); err != nil {
		return err
	}
	paths, err := d.walFiles()
	if err != nil {
		return err
	}
	if err := set.Move(d.WALOptions.FS, paths...); err != nil {
		return err
	}
	if err := d.createLostLog(record); err != nil {
		return fmt.Errorf("member: replace the damaged WAL: %w", err)
	}
	d.Logger.Warn("moved the member's files aside; it does not vote until it has a snapshot from the leader", zap.String("dir", set.Path))
	return rename(d.FS, layout.Forget.Path(d.Config.MemberDir()), layout.Rejoin.Path(d.Config.MemberDir()))
}

// walFiles lists the WAL directory, except for preallocated segments, which hold nothing.
func (d *Dir) walFiles() (paths []string, err error) {
	entries, err := d.WALOptions.FS.ReadDir(d.Config.WALPath())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("member: read the WAL directory: %w", err)
	}
	for _, e := range entries {
		if !e.IsDir() && filepath.Ext(e.Name()) != ".tmp" {
			paths = append(paths, filepath.Join(d.Config.WALPath(), e.Name()))
		}
	}
	return paths, nil
}

// createLostLog creates an empty WAL whose lineage says that the member has forgotten its votes and entries.
func (d *Dir) createLostLog(record *rejoinRecord) error {
	metadata, err := (&pb.Metadata{NodeID: new(record.MemberID), ClusterID: new(record.ClusterID)}).MarshalVT()
	if err != nil {
		return err
	}
	log, err := wal.Create(d.Config.WALPath(), metadata, d.WALOptions)
	if err != nil {
		return err
	}
	state := lineage.State{MemberID: record.MemberID, ClusterID: record.ClusterID, Directory: lineage.NewDirectory(log.Position()), Rejoining: true}
	state.Directory.Incarnation, state.Directory.Lost = record.Incarnation, true
	if err := log.Close(); err != nil {
		return err
	}
	file, _, err := lineage.OpenFile(d.WALOptions.FS, d.Config.WALPath())
	if err != nil {
		return err
	}
	return errors.Join(file.Save(state), file.Close())
}

// findIdentity is FindIdentity, unless the member is rejoining after a repair. Its flags may be years old then.
func (d *Dir) findIdentity(ownID uint64) (membership.Identity, []raft.Peer, error) {
	if r := d.rejoin; r != nil && r.MemberID == ownID {
		return membership.Identity{MemberID: r.MemberID, ClusterID: r.ClusterID, Members: r.Members, Joins: true}, nil, nil
	}
	return d.FindIdentity(ownID)
}

// Forgot returns the damage for which the member gave up its WAL, until EndRejoin. It is "" otherwise.
func (d *Dir) Forgot() string {
	if d.rejoin == nil {
		return ""
	}
	return d.rejoin.Finding
}

// Rejoins reports whether the member gave up its files and had not ended its rejoin at this start.
func (d *Dir) Rejoins() bool { return d.rejoin != nil }

// EndRejoin records that the member has its data back, from the next start on.
func (d *Dir) EndRejoin() error {
	if err := layout.Rejoin.Remove(d.FS, d.Config.MemberDir()); err != nil {
		return fmt.Errorf("member: %w", err)
	}
	return nil
}
