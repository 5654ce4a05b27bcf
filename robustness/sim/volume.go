package sim

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"go.uber.org/zap"

	"quoin.dev/pkg/vfs"

	"quoin.dev/pkg/vfs/vfstest"
	"quoin.dev/server/config"
	"quoin.dev/server/member"
	"quoin.dev/storage/wal"
	"quoin.dev/utl/restore"
)

// volume is the contents of a disk: a data directory and its WAL.
type volume struct {
	dir string
	wal *vfstest.Mem
}

// newVolume returns an empty volume. Each has its own directory, because killed processes still have their files open.
func (m *machine) newVolume() volume {
	m.volumes++
	return volume{dir: filepath.Join(m.world.dir, fmt.Sprint(m.name, ".data.", m.volumes)), wal: vfstest.NewMem()}
}

// copyVolume takes a snapshot of the disk at one instant, as a hypervisor does.
func (m *machine) copyVolume() volume {
	m.world.settle()
	v := m.newVolume()
	v.wal = m.disk.wal.PowerCut(func() bool { return true })
	must(copyDir(v.dir, m.disk.dir))
	must(os.RemoveAll(filepath.Join(v.dir, "member", "wal"))) // left by exportWAL
	return v
}

// swapVolume kills the member and gives it another volume.
func (m *machine) swapVolume(v volume) {
	m.kill()
	m.disk.volume = v
	clear(m.disk.unsynced)
	must(m.disk.data.Flush())
	m.swapped, m.applied = true, 0
}

// removeSideFiles removes the files that etcd does not write. The member must be down.
func (m *machine) removeSideFiles() {
	entries, err := m.disk.wal.ReadDir(walDir)
	must(err)
	for _, entry := range entries {
		if name := entry.Name(); name == wal.SyncedFile || strings.HasPrefix(name, "lineage") {
			must(m.disk.wal.Remove(filepath.Join(walDir, name)))
		}
	}
	must(m.disk.wal.SyncDir(walDir))
	must(os.RemoveAll(filepath.Join(m.disk.dir, "member", "snap", "db.sums")))
}

// saveSnapshot saves the member's database to a file, and returns its name.
func (m *machine) saveSnapshot() (path string, err error) {
	var data []byte
	err = m.call(func(_ context.Context, running *member.Member) error {
		db, err := running.Snapshots.OpenDatabase()
		if err != nil {
			return err
		}
		defer db.Close()
		data, err = io.ReadAll(db)
		return err
	})
	if err != nil {
		return "", err
	}
	path = m.newVolume().dir + ".db"
	return path, os.WriteFile(path, data, 0o600)
}

// restoredVolume restores a snapshot for this member of a cluster. With the initial members, all IDs stay the same.
func (m *machine) restoredVolume(snapshot, cluster string, bump uint64) volume {
	v := m.newVolume()
	must(restore.Run(context.Background(), restore.Options{
		Snapshot: snapshot, SkipHashCheck: true, Name: m.name, DataDir: v.dir, PeerURLs: []string{m.peerURL()}, InitialCluster: cluster,
		Token: config.DefaultClusterToken, BumpRevision: bump, MarkCompacted: bump > 0, Logger: zap.NewNop(),
		Progress: func(string, int64) func(int64) { return func(int64) {} },
	}))
	from := filepath.Join(v.dir, "member", "wal")
	segments, err := filepath.Glob(filepath.Join(from, "*.wal"))
	must(err)
	must(vfs.MkdirAll(v.wal, walDir, 0o700))
	for _, segment := range segments {
		file, err := os.Open(segment)
		must(err)
		name := filepath.Join(walDir, filepath.Base(segment))
		must(vfs.WriteFile(v.wal, name, name+".tmp", 0o600, func(w io.Writer) error {
			_, err := io.CopyN(w, file, restoredWALBytes)
			return err
		}))
		must(file.Close())
	}
	must(os.RemoveAll(from))
	return v
}

// restoredWALBytes is more than a restore writes to its segment. The rest is preallocated.
const restoredWALBytes = 16 << 10
