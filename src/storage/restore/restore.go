// Package restore creates the data directory for an initial member of a new cluster from a database.
//
// It builds everything in staging directories next to the destination, syncs it, and then renames it into place. The contents of
// the data directory are renamed last. Until then, a starting server finds no member there.
package restore

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.uber.org/zap"

	"quoin.dev/pkg/clusterurl"
	"quoin.dev/pkg/vfs"
	"quoin.dev/storage/backend"
	"quoin.dev/storage/layout"
	"quoin.dev/storage/state/membership"
)

// Options describe the member, and are named like its flags.
type Options struct {
	Name           string
	DataDir        string // "" means NAME.etcd
	WALDir         string // "" means below the data directory
	PeerURLs       []string
	InitialCluster string
	Token          string
	// BumpRevision, unless it is 0, is added to the revision, and all earlier revisions are marked compacted.
	BumpRevision uint64
	Logger       *zap.Logger
	// Replaces is the member's previous data directory, or "". The new one gets its owner, unless it was prepared for another.
	Replaces string
}

// A Source creates the database file at path. It returns the database, checked and open for writing, and its revision.
type Source func(path string) (b *backend.Backend, revision int64, err error)

const (
	stagingSuffix             = ".restoring" // marks a directory that is still being built
	dirPerm       os.FileMode = 0o700
)

// Member describes the member to restore and its directories.
type Member struct {
	Options
	initialMembers  []membership.Member
	self            membership.Member
	cluster         uint64
	memberDir       string // DATADIR/member
	memberDirExists bool   // memberDir exists (emptied, or a volume root), or will because WALDir is inside it
	stagingDir      string // where the contents of memberDir are built
	stagingWAL      string // where the WAL is built
	walDirExists    bool   // WALDir exists, most likely as a volume root
}

// Plan chooses the directories and validates the options before anything is written.
func Plan(o Options) (*Member, error) {
	if o.DataDir == "" {
		o.DataDir = o.Name + ".etcd"
	}
	m := &Member{Options: o}
	if err := m.parseInitialCluster(); err != nil {
		return nil, err
	}
	return m.planDirs()
}

// A Destination is a new data directory whose files the caller writes.
type Destination struct{ m *Member }

// PlanDestination checks, before anything is written, that a data directory and a WAL directory are empty or do not exist. walDir ""
// means below the data directory.
func PlanDestination(dataDir, walDir string, logger *zap.Logger) (Destination, error) {
	m, err := (&Member{Options: Options{DataDir: dataDir, WALDir: walDir, Logger: logger}}).planDirs()
	return Destination{m}, err
}

// Replaces sets Options.Replaces.
func (d Destination) Replaces(dataDir string) { d.m.Replaces = dataDir }

// Build is like Member.Build, but calls write to fill the snap directory and to create the WAL. write must sync its files.
func (d Destination) Build(ctx context.Context, write func(snapDir, walDir string) error) error {
	return d.m.build(ctx, func(snapDir string) error { return write(snapDir, d.m.stagingWAL) })
}

// planDirs chooses the staging directories, and checks that nothing is in the way.
func (m *Member) planDirs() (*Member, error) {
	o := m.Options
	m.memberDir = filepath.Join(o.DataDir, layout.Member)
	m.stagingDir = m.memberDir + stagingSuffix
	holdsLog := strings.HasPrefix(filepath.Clean(o.WALDir), m.memberDir+string(filepath.Separator))
	if m.memberDirExists = holdsLog || statError(m.memberDir) == nil; m.memberDirExists {
		m.stagingDir = filepath.Join(m.memberDir, layout.Member+stagingSuffix)
	}
	m.stagingWAL = filepath.Join(m.stagingDir, layout.WAL)
	if o.WALDir == "" {
		m.WALDir = filepath.Join(m.memberDir, layout.WAL)
	} else {
		m.stagingWAL = filepath.Clean(o.WALDir) + stagingSuffix
	}
	for _, subdir := range []string{"", layout.Member} {
		if err := checkEmpty("data-dir", o.DataDir, subdir, m.memberDir, o.WALDir); err != nil {
			return nil, err
		}
	}
	if o.WALDir == "" {
		return m, nil
	}
	if filepath.Clean(o.WALDir) == filepath.Clean(o.DataDir) {
		return nil, fmt.Errorf("wal-dir %q must differ from the data directory", o.WALDir)
	}
	if m.walDirExists = statError(o.WALDir) == nil; m.walDirExists {
		m.stagingWAL = filepath.Join(o.WALDir, layout.WAL+stagingSuffix)
		if err := checkEmpty("wal-dir", o.WALDir, ""); err != nil {
			return nil, fmt.Errorf("wal-dir %q exists: %w", o.WALDir, err)
		}
	} else if statError(m.stagingWAL) == nil {
		return nil, fmt.Errorf("wal-dir %q exists: it belongs to a running or interrupted restore; remove it if no restore is running",
			m.stagingWAL)
	}
	return m, nil
}

// parseInitialCluster parses the initial members and finds this member among them.
func (m *Member) parseInitialCluster() (err error) {
	if m.initialMembers, err = membership.ParseInitialCluster(m.InitialCluster, m.Token); err != nil {
		return fmt.Errorf("--initial-cluster: %w; want NAME=http://HOST:PORT,NAME=http://HOST:PORT", err)
	}
	advertised, err := clusterurl.ParseList(m.PeerURLs)
	if err != nil {
		return fmt.Errorf("--initial-advertise-peer-urls: %w; want http://HOST:PORT", err)
	}
	i := slices.IndexFunc(m.initialMembers, func(f membership.Member) bool { return f.Name == m.Name })
	if i < 0 {
		return fmt.Errorf("couldn't find local name %q in the initial cluster configuration: it is %s", m.Name, m.InitialCluster)
	}
	m.self, m.cluster = m.initialMembers[i], membership.ClusterID(membership.IDs(m.initialMembers))
	return m.compareURLs(advertised)
}

// compareURLs checks that --initial-cluster and --initial-advertise-peer-urls list the same URLs for this member. It resolves
// host names only if they differ, since the restore may run on a different network than the member.
func (m *Member) compareURLs(advertised []url.URL) error {
	listed, err := clusterurl.ParseList(m.self.PeerURLs)
	if err != nil {
		return err
	}
	var missing, extra, all []string
	for _, u := range listed {
		if !containsURL(advertised, u) {
			missing = append(missing, m.Name+"="+u.String())
		}
	}
	for _, u := range advertised {
		if all = append(all, u.String()); !containsURL(listed, u) {
			extra = append(extra, u.String())
		}
	}
	switch {
	case len(missing) > 0:
		return fmt.Errorf("--initial-cluster has %s but missing from --initial-advertise-peer-urls=%s",
			strings.Join(missing, ","), strings.Join(all, ","))
	case len(extra) > 0:
		return fmt.Errorf("--initial-advertise-peer-urls has %s but missing from --initial-cluster=%s", strings.Join(extra, ","), m.InitialCluster)
	}
	return nil
}

func containsURL(urls []url.URL, wanted url.URL) bool {
	return slices.ContainsFunc(urls, func(u url.URL) bool { return clusterurl.Equal(u, wanted) }) ||
		slices.ContainsFunc(urls, func(u url.URL) bool { return sameAddress(u, wanted) })
}

// sameAddress reports whether two URLs differ only in hosts that share an IP address. A host that does not resolve has none.
func sameAddress(a, b url.URL) bool {
	if a.Scheme != b.Scheme || a.Port() != b.Port() || strings.HasPrefix(a.Scheme, "unix") {
		return false
	}
	ctx := context.Background() // the resolver has its own, configured timeouts
	ofA, _ := net.DefaultResolver.LookupHost(ctx, a.Hostname())
	ofB, _ := net.DefaultResolver.LookupHost(ctx, b.Hostname())
	return slices.ContainsFunc(ofA, func(ip string) bool { return slices.Contains(ofB, ip) })
}

// Build fills the staging directories and renames them into place. On failure it removes those that it created.
func (m *Member) Build(ctx context.Context, source Source) error {
	return m.build(ctx, func(snap string) error {
		if err := m.writeDB(filepath.Join(snap, layout.DB), source); err != nil {
			return err
		}
		return m.writeWAL(snap)
	})
}

func (m *Member) build(ctx context.Context, write func(snapDir string) error) (err error) {
	made := append(missingDirs(m.DataDir), missingDirs(filepath.Dir(m.stagingWAL))...)
	var owned []string
	defer func() {
		if err == nil {
			return
		}
		for _, dir := range owned {
			err = errors.Join(err, os.RemoveAll(dir))
		}
		for _, dir := range made {
			_ = os.Remove(dir) // succeeds only if the directory is still empty
		}
	}()
	snap := filepath.Join(m.stagingDir, layout.Snap)
	if owned, err = mkdirsExclusive(m.stagingDir, snap, m.stagingWAL); err != nil {
		return fmt.Errorf("create the directories: %w", err)
	}
	// Another restore may have finished since Plan. Renaming a directory would then fail, but renaming a segment would replace one.
	if m.walDirExists {
		if err := checkEmpty("wal-dir", m.WALDir, "", m.stagingWAL, m.stagingDir); err != nil {
			return err
		}
	}
	if err := write(snap); err != nil {
		return err
	}
	if err := ctx.Err(); err != nil {
		return ErrInterrupted
	}
	m.inheritOwners(made)
	return m.install()
}

// ErrInterrupted means that the context of a restore ended.
var ErrInterrupted = errors.New("interrupted: nothing was restored")

func statError(path string) error {
	_, err := os.Stat(path)
	return err
}

// install renames the staging directories into place. The member directory comes last, since a starting server looks there.
func (m *Member) install() error {
	fsys := vfs.OS()
	undo := func() error { return nil }
	if m.stagingWAL != filepath.Join(m.stagingDir, layout.WAL) {
		var err error
		if undo, err = m.installWAL(); err != nil {
			return errors.Join(err, undo())
		}
	}
	if m.memberDirExists {
		undoMember, err := moveInto(m.stagingDir, m.memberDir, slices.All)
		if err != nil {
			return errors.Join(err, undoMember(), undo())
		}
		return fsys.SyncDir(m.memberDir)
	}
	if err := os.Rename(m.stagingDir, m.memberDir); err != nil {
		return errors.Join(err, undo())
	}
	return fsys.SyncDir(m.DataDir)
}

// installWAL renames a WAL outside the data directory into place.
func (m *Member) installWAL() (undo func() error, err error) {
	if m.walDirExists {
		undo, err = moveInto(m.stagingWAL, m.WALDir, slices.Backward)
	} else {
		undo = func() error { return os.RemoveAll(m.WALDir) }
		if err := os.Rename(m.stagingWAL, m.WALDir); err != nil {
			return func() error { return nil }, err
		}
	}
	if err != nil {
		return undo, err
	}
	return undo, errors.Join(vfs.OS().SyncDir(m.WALDir), vfs.LenientDirs(vfs.OS()).SyncDir(filepath.Dir(m.WALDir)))
}

// bumpedRevision returns revision plus BumpRevision, or an error on overflow.
func (m *Member) bumpedRevision(revision int64) (int64, error) {
	if m.BumpRevision > uint64(math.MaxInt64-revision) {
		return 0, fmt.Errorf("--bump-revision=%d added to revision %d exceeds the maximum revision %d; use a smaller value",
			m.BumpRevision, revision, int64(math.MaxInt64))
	}
	return revision + int64(m.BumpRevision), nil
}
