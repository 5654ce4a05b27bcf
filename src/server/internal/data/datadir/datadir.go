// Package datadir manages the data directory of a member: it creates it, checks and recovers it at startup, watches it, and purges
// old files.
package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/pkg/damage"
	"quoin.dev/pkg/vfs"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/data/aside"
	"quoin.dev/server/internal/data/store"
	"quoin.dev/storage/backend"
	"quoin.dev/storage/forcenew"
	"quoin.dev/storage/snap"
	"quoin.dev/storage/state/legacy"
	"quoin.dev/storage/state/membership"
	"quoin.dev/storage/wal"
)

// dirMode keeps the data private to its owner.
const dirMode = 0o700

// Deps are the dependencies of Open.
type Deps struct {
	Config     *config.Config
	Logger     *zap.Logger
	SnapMeter  *snap.Meter
	FS         vfs.FS // holds all but the WAL; it must wrap the operating system's
	WALOptions wal.Options
	Aside      *aside.Store
	// Lock is taken by Open if it creates the directory. The caller takes that of an existing one, and releases either.
	Lock *Lock
	// ReleaseFiles deletes the files that give way to the data, as far as the disk is short of space.
	ReleaseFiles func()
	// Store is opened by Open. The caller closes it, also after an error.
	Store *store.Store
	// FindIdentity is called for a member without a log; see bootstrap.Finder.
	FindIdentity func(ownID uint64) (membership.Identity, []raft.Peer, error)
	// CheckCluster may reject an existing directory that does not belong to the running cluster.
	CheckCluster func(id, clusterID uint64) error
	// PeerVersion returns the server version of the member at a peer URL, or "".
	PeerVersion func(url string) string
	// PeerIsDown reports whether a member has failed to respond at its peer URLs for some time.
	PeerIsDown func(urls []string) bool
	// Restarted means that this process has run the member before, so no operator has asked for this start.
	Restarted bool
}

// Dir is an open data directory, and the state from which raft starts.
type Dir struct {
	Deps
	ID, ClusterID uint64
	WAL           *wal.WAL
	Snaps         *snap.Dir
	Log           *raft.MemoryStorage
	Snapshot      *raftpb.Snapshot // at which Log starts; nil if it is complete
	Founders      []raft.Peer      // of a new cluster
	Existed       bool             // the member has run before
	Dropped       *damage.Error    // in obsolete segments, which Open has moved aside
	V2            legacy.V2Guard
	V2Keys        int           // that the next snapshot discards
	rejoin        *rejoinRecord // see Forgot
	forcedTo      uint64        // last entry that --force-new-cluster appended; 0 without it
	markersLost   bool          // see survey.lostMarkers
	logVersion    string        // see firstVersion
	found         *survey       // during Open
	extraWALBytes atomic.Int64
	purging       sync.Mutex // is held while WAL segments are deleted
}

// Open recovers the data directory, or creates it. It rejects files that do not belong together before it writes anything.
// The error for damaged files is a *Damage.
func Open(deps Deps) (*Dir, error) {
	d := &Dir{Deps: deps, Log: raft.NewMemoryStorage()}
	if err := d.checkMounted(); err != nil {
		return nil, err
	}
	if err := d.completeForget(); err != nil {
		return nil, explainDenied(err)
	}
	found := newSurvey(deps.Config, deps.FS, deps.WALOptions.FS)
	if err := found.run(); err != nil {
		return nil, err
	}
	d.Existed, d.found, d.rejoin = found.HasLog, found, readRejoin(d.FS, d.Config)
	found.DropRequests()
	defer func() { d.found = nil }()
	d.V2, d.V2Keys = found.v2, found.v2Loss.Keys
	if found.v2Loss.Auth {
		legacy.V2Warner{Logger: d.Logger}.Auth()
	}
	if err := d.checkLegacyPeers(); err != nil {
		return nil, err
	}
	if err := d.discardIfReplaced(); err != nil {
		return nil, explainDenied(err)
	}
	open := d.create
	if d.Existed {
		open = d.recover
	}
	if err := open(); err != nil {
		d.Close()
		return nil, err
	}
	d.FreeSpace()
	d.ReleaseFiles()
	d.recordWALDir()
	return d, nil
}

// NeedsSnapshot reports whether the member should take a snapshot soon. That is so in two cases:
//   - The log still starts at the snapshot of a restore. After an early crash, the database of another restore with the same flags
//     would look like its own.
//   - The log starts at an old cluster version that has ended. The member may have exited before it saved the snapshot that this forced.
func (d *Dir) NeedsSnapshot() bool {
	return d.Snapshot.GetMetadata().GetTerm() == membership.BootstrapTerm ||
		legacy.MaySkipChecks(d.logVersion) && d.logVersion != d.Store.Cluster().Version()
}

// Close closes the WAL.
func (d *Dir) Close() {
	if d.WAL == nil {
		return
	}
	if err := d.WAL.Close(); err != nil {
		d.Logger.Warn("failed to close the WAL", zap.Error(err))
	}
}

// create sets up the directory of a member that has no WAL.
func (d *Dir) create() error {
	if err := checkEmptyStart(d.Config); err != nil {
		return err
	}
	if d.Config.Storage.ForceNewCluster {
		d.Logger.Warn("--force-new-cluster has no effect because the data directory is empty; "+
			"if the cluster had data, stop the member and correct --data-dir",
			zap.String("data-dir", d.Config.DataDir), zap.String("wal-dir", d.Config.WALPath()))
	}
	if found := dataNearby(d.Config); len(found) > 0 {
		d.Logger.Warn("starting without data, but found a member's data nearby; if it is this member's, stop and correct --data-dir or move the data",
			zap.String("data-dir", d.Config.DataDir), zap.Strings("found", found), zap.String("expected", dbPath(d.Config)))
	}
	// Find the identity first, so that wrong flags leave no directory behind.
	identity, founders, err := d.FindIdentity(d.ID)
	if err != nil {
		return err
	}
	if err := d.openDirectory(); err != nil {
		return err
	}
	if err := d.spendForce(); err != nil {
		return err
	}
	// An empty log matches no marker of `quoinutl recover`, so this deletes one that the new log might match later.
	if _, err := forcenew.Marked(d.FS, d.Config.MemberDir(), new(wal.Contents)); err != nil {
		return fmt.Errorf("member: %w", err)
	}
	d.Founders = founders
	return d.found.diagnose(d.createFiles(identity))
}

func (d *Dir) createFiles(identity membership.Identity) error {
	if err := d.openStore(); err != nil {
		return err
	}
	if err := d.adopt(identity); err != nil {
		return err
	}
	metadata, err := (&pb.Metadata{NodeID: new(d.ID), ClusterID: new(d.ClusterID)}).MarshalVT()
	if err != nil {
		return err
	}
	d.WAL, err = wal.Create(d.Config.WALPath(), metadata, d.WALOptions)
	return err
}

// adopt takes an identity, unless the WAL has a different one, and seeds the member list.
func (d *Dir) adopt(identity membership.Identity) error {
	if d.ID != 0 && (d.ID != identity.MemberID || d.ClusterID != identity.ClusterID) {
		return fmt.Errorf("member: the data directory %s was created for member %s of cluster %s, "+
			"but the flags describe member %s of cluster %s; use the original flags, or another --data-dir",
			d.Config.DataDir, membership.FormatID(d.ID),
			membership.FormatID(d.ClusterID), membership.FormatID(identity.MemberID), membership.FormatID(identity.ClusterID))
	}
	d.ID, d.ClusterID = identity.MemberID, identity.ClusterID
	d.Store.Cluster().Seed(identity.Members)
	return nil
}

// openStore opens the database and removes the temporary files of a killed process. Holding the database lock proves that no other
// process is writing them.
func (d *Dir) openStore() error {
	if err := d.retryIfFull(d.Store.Open); err != nil {
		return err
	}
	if _, err := d.Snaps.RemoveTemporary(); err != nil {
		return err
	}
	d.removeUnclaimed()
	return backend.RemoveLinkedScratch(dbPath(d.Config))
}

// openDirectory creates missing directories and opens the snapshot directory.
func (d *Dir) openDirectory() error {
	d.warnAboutPermissions()
	if err := vfs.MkdirAll(d.FS, d.Config.SnapDir(), dirMode); err != nil {
		return explainDenied(fmt.Errorf("member: create the data directory: %w", err))
	}
	if err := d.Lock.Take(); err != nil {
		return err
	}
	for _, dir := range []string{d.Config.MemberDir(), d.Config.SnapDir(), d.Config.WALPath()} {
		if err := checkWritable(d.FS, dir); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	if dir := d.databaseDir(); dir != filepath.Clean(d.Config.SnapDir()) {
		if err := checkWritable(d.FS, dir); err != nil { // etcd starts there
			d.Logger.Warn("cannot write next to the linked database, so defragmentations, snapshots and repairs will fail", zap.Error(err))
		}
	}
	if err := d.syncMarkers(); err != nil {
		return err
	}
	snaps, err := snap.Open(d.Config.SnapDir(), snap.Options{FS: d.FS, Logger: d.Logger, Meter: d.SnapMeter, Verifier: verifier{d.Store.Loader}})
	d.Snaps = snaps
	return err
}

// syncMarkers makes the markers durable, and the names of the database and their directories. A process that was killed before its own
// sync leaves changes that this one sees, but that a power cut would still undo.
func (d *Dir) syncMarkers() error {
	for _, dir := range []string{d.Config.SnapDir(), d.Config.MemberDir(), d.Config.DataDir} {
		if err := d.FS.SyncDir(dir); err != nil && !cannotBeSynced(err) {
			return fmt.Errorf("member: %w", err)
		}
	}
	return nil
}

// cannotBeSynced reports whether a sync failed because the directory is missing, unreadable, or on a read-only file system. The data
// directory may be either of the last two, if member is a volume of its own.
func cannotBeSynced(err error) bool {
	reasons := []error{fs.ErrNotExist, fs.ErrPermission, errors.ErrUnsupported, syscall.EINVAL, syscall.EROFS}
	return slices.ContainsFunc(reasons, func(reason error) bool { return errors.Is(err, reason) })
}

// verifier checks databases from the leader.
type verifier struct{ loader *store.Loader }

// Verify returns no damage.Error, because the damage is not this member's.
func (v verifier) Verify(path string) error {
	_, err := v.loader.Verify(path)
	if found := damage.As(err); found != nil {
		return fmt.Errorf("the received database is damaged, and must be sent again: %s", found.Err.Error())
	}
	return err
}

// warnAboutPermissions warns if users other than the owner can enter the data directory (CVE-2020-15113).
func (d *Dir) warnAboutPermissions() {
	stat, err := d.FS.Stat(d.Config.DataDir)
	if err != nil || runtime.GOOS == "windows" || stat.Mode().Perm()&^dirMode == 0 {
		return
	}
	d.Logger.Warn("check file permission", zap.Error(fmt.Errorf("directory %q exist, but the permission is %q. "+
		"The recommended permission is %q to prevent possible unprivileged access to the data", d.Config.DataDir, stat.Mode(), os.FileMode(dirMode))))
}

// checkWritable fails early, with the path in the message, if the directory belongs to another user.
func checkWritable(fsys vfs.FS, dir string) error {
	name := filepath.Join(dir, ".touch")
	f, err := fsys.OpenFile(name, os.O_CREATE|os.O_WRONLY, 0o600)
	if isFull(err) {
		return nil // The start may yet delete obsolete files.
	}
	if err != nil {
		return fmt.Errorf("member: cannot write to the data directory: %w", vfs.ExplainAccess(err))
	}
	_ = f.Close()
	return fsys.Remove(name)
}
