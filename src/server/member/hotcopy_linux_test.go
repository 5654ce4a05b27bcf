package member

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	"golang.org/x/sys/unix"

	"quoin.dev/pkg/vfs"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/data/datadir"
	"quoin.dev/storage/wal"
)

// withOlderSegment writes revisions 2 and 3, and stops the member. It then puts back the segment as it was between the two, in place.
func withOlderSegment(t *testing.T, cfg *config.Config, olderDatabase bool) {
	t.Helper()
	db := filepath.Join(t.TempDir(), "db")
	copyFile(t, runWith(t, cfg), db)
	m := startReady(t, cfg)
	m.put(t, "a", "1")
	end := int64(uint32(m.dir.WAL.Position()))
	m.put(t, "a", "2")
	m.Stop()
	segment := filepath.Join(cfg.WALPath(), "0000000000000000-0000000000000000.wal")
	noError(t, os.Truncate(segment, end))
	noError(t, os.Truncate(segment, 1<<20))
	var stat unix.Statx_t
	if unix.Statx(unix.AT_FDCWD, segment, 0, unix.STATX_BTIME, &stat) != nil || stat.Mask&unix.STATX_BTIME == 0 {
		t.Skip("the file system has no creation times")
	}
	if olderDatabase {
		copyFile(t, db, dbOf(cfg))
	}
}

// copyBoundLast leaves wal.SyncedFile as a copy of the directory does.
func copyBoundLast(t *testing.T, cfg *config.Config) {
	t.Helper()
	segments, _ := filepath.Glob(filepath.Join(cfg.WALPath(), "*.wal"))
	info, err := os.Stat(segments[0])
	noError(t, err)
	noError(t, os.Chtimes(segments[0], time.Time{}, info.ModTime().Add(-time.Second)))
	path := filepath.Join(cfg.WALPath(), wal.SyncedFile)
	copyFile(t, path, path+".new")
	noError(t, os.Rename(path+".new", path))
}

func TestCopyOfRunningMemberStarts(t *testing.T) {
	t.Parallel()
	for name, revision := range map[string]int64{"older database": 2, "newer database": 3} {
		runSimulated(t, name, func(t *testing.T) {
			w := NewWithT(t)
			cfg := singleConfig(t)
			withOlderSegment(t, cfg, revision == 2)
			expectRejected(t, cfg, "was synced up to byte")
			copyBoundLast(t, cfg)
			w.Expect(datadir.Check(vfs.OS(), cfg)).To(HaveField("Repairable", BeNil()))
			for i := range int64(2) {
				m := startReady(t, cfg)
				w.Expect(m.Store.Revision()).To(Equal(revision + i))
				m.put(t, "a", "3")
				m.Stop()
			}
		})
	}
}
