package aside

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"go.uber.org/zap"

	"quoin.dev/pkg/damage"
	"quoin.dev/pkg/vfs"

	"quoin.dev/pkg/vfs/vfstest"
	"quoin.dev/storage/layout"
)

// outvote finishes a repair of outvoted data, and returns the path of its file.
func outvote(w *WithT, s *Store) string {
	set, err := s.Begin(damage.WAL, OutvotedFinding)
	w.Expect(err).NotTo(HaveOccurred())
	path := filepath.Join(set.Path, "db")
	w.Expect(os.WriteFile(path, make([]byte, 100), fileMode)).To(Succeed())
	s.Settle()
	return path
}

func TestOutvotedFilesStayUntilTheyAreAcknowledged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewWithT(t)
		s := New(vfs.OS(), t.TempDir(), 1, zap.NewNop())
		s.keptBytes = 0
		_, damaged := begin(w, s)
		w.Expect(s.Unacknowledged()).To(BeEmpty())
		w.Expect(s.MakeRoom(1 << 62)).To(MatchError(Not(ContainSubstring("outvoted"))))
		path := outvote(w, s)
		w.Expect(damaged).NotTo(BeAnExistingFile())
		w.Expect(s.Admit(&damage.Error{Kind: damage.Outvoted})).To(MatchError(And(ContainSubstring("--max-repairs=1"), Not(ContainSubstring("disk")))))

		time.Sleep(2 * window)
		s.Settle()
		w.Expect(s.MakeRoom(1 << 62)).To(MatchError(ContainSubstring(filepath.Dir(path) + " keeps 100 bytes")))
		w.Expect(s.Unacknowledged()).To(HaveExactElements(HaveField("Bytes", int64(100))))

		w.Expect(s.Acknowledge()).To(HaveExactElements(filepath.Dir(path)))
		w.Expect(s.sets()).To(BeEmpty())
		w.Expect(s.Acknowledge()).To(BeEmpty())
	})
}

func TestOnlyTheOldestOutvotedFilesAreHeld(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewWithT(t)
		s := New(vfs.OS(), t.TempDir(), 1, zap.NewNop())
		s.keptBytes = 0
		for range maxHeld + 1 {
			outvote(w, s)
			time.Sleep(2 * window)
		}
		s.Settle()
		kept := HaveField("Bytes", int64(100))
		w.Expect(s.Unacknowledged()).To(HaveExactElements(kept, kept, kept, HaveField("Bytes", BeZero())))
	})
}

func TestOutvotedRepairOfAnEarlierReleaseContinues(t *testing.T) {
	w := NewWithT(t)
	s := New(vfs.OS(), t.TempDir(), 3, zap.NewNop())
	const finding = "the WAL /data/member/wal is damaged: this member's data is inconsistent with a majority of its peers, " +
		"so the WAL or the database holds a wrong entry"
	dir := filepath.Join(s.path, "20260102T150405.000000000Z-wal")
	w.Expect(os.MkdirAll(dir, dirMode)).To(Succeed())
	w.Expect(layout.Finding.Write(s.fsys, dir, []byte(finding))).To(Succeed())
	w.Expect(s.Begin(damage.WAL, finding)).To(HaveField("Path", dir))
	w.Expect(s.Begin(damage.WAL, "a flipped bit")).NotTo(HaveField("Path", dir))
	w.Expect(s.Unacknowledged()).To(HaveExactElements(HaveField("Dir", dir)))
	w.Expect(s.Acknowledge()).To(HaveLen(1))
	w.Expect(s.Unacknowledged()).To(BeEmpty())
}

func TestDeletingOutvotedDataIsLoggedOnce(t *testing.T) {
	w, s := NewWithT(t), New(vfs.OS(), t.TempDir(), 1, zap.NewNop())
	s.keptBytes = 0
	logged := observe(s)
	var last string
	for range maxHeld + 1 {
		last = outvote(w, s)
	}
	w.Expect(s.MakeRoom(1<<62)).To(MatchError(Not(ContainSubstring(filepath.Dir(last)))), "it takes no space any more")
	w.Expect(logged()).To(HaveExactElements(HavePrefix("deleted outvoted data for lack of space")))
}

func TestFailedAcknowledgementIsReported(t *testing.T) {
	w, disk := NewWithT(t), vfstest.NewFault(vfs.OS())
	s := New(disk, t.TempDir(), 1, zap.NewNop())
	first, second := outvote(w, s), outvote(w, s)
	disk.Add(vfstest.Rule{Op: vfstest.OpRemove, Name: string(layout.Finding), Skip: 1, Err: errDisk})
	dirs, err := s.Acknowledge()
	w.Expect(err).To(MatchError(errDisk))
	w.Expect(dirs).To(HaveExactElements(filepath.Dir(first)))
	w.Expect(s.Unacknowledged()).To(HaveExactElements(HaveField("Dir", filepath.Dir(second))))
}

func TestUnacknowledgedOutvotedFilesAreNeverDispensable(t *testing.T) {
	w, s := NewWithT(t), New(vfs.OS(), t.TempDir(), 1, zap.NewNop())
	for range maxHeld + 1 {
		outvote(w, s)
	}
	w.Expect(s.Unacknowledged()).To(HaveEach(HaveField("Bytes", int64(100))))
	w.Expect(s.Dispensable()).To(BeEmpty())
}
