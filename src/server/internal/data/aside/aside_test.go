package aside

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"quoin.dev/pkg/damage"
	"quoin.dev/pkg/vfs"

	"quoin.dev/pkg/vfs/vfstest"
)

var found = damage.Errorf(damage.Database, "a flipped bit")

// begin starts a repair that sets a file of 100 bytes aside, and returns the file's new path.
func begin(w *WithT, s *Store) (Set, string) {
	path := filepath.Join(filepath.Dir(s.path), "db")
	w.Expect(os.WriteFile(path, make([]byte, 100), fileMode)).To(Succeed())
	set, err := s.Begin(damage.Database, found.Finding())
	w.Expect(err).NotTo(HaveOccurred())
	w.Expect(set.Move(vfs.OS(), path, path+".missing")).To(Succeed())
	w.Expect(path).NotTo(BeAnExistingFile())
	return set, filepath.Join(set.Path, "db")
}

func TestFinishedRepairsCountForADay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewWithT(t)
		s := New(vfs.OS(), t.TempDir(), 2, zap.NewNop())
		s.keptBytes = 0
		for range 2 {
			interrupted, path := begin(w, s)
			set, _ := begin(w, s)
			w.Expect(set.Path).To(Equal(interrupted.Path))
			w.Expect(path + ".1").To(BeAnExistingFile())
			w.Expect(s.Admit(found)).To(Succeed())
			s.Settle()
		}
		w.Expect(s.Admit(found)).To(MatchError(ContainSubstring("disk is probably bad")))
		time.Sleep(window + time.Second)
		w.Expect(s.Admit(found)).To(Succeed())
		s.Settle()
		w.Expect(s.sets()).To(BeEmpty())
	})
}

func TestOnlyFilesOfFinishedRepairsAreDeleted(t *testing.T) {
	w := NewWithT(t)
	s := New(vfs.OS(), t.TempDir(), 3, zap.NewNop())
	s.keptBytes = 150
	_, older := begin(w, s)
	s.Settle()
	_, newer := begin(w, s)
	w.Expect(older).To(BeAnExistingFile())
	s.Settle()
	w.Expect(older).NotTo(BeAnExistingFile())
	w.Expect(newer).To(BeAnExistingFile())

	_, unfinished := begin(w, s)
	w.Expect(s.MakeRoom(1 << 62)).To(MatchError(ContainSubstring("free bytes")))
	w.Expect(newer).NotTo(BeAnExistingFile())
	w.Expect(unfinished).To(BeAnExistingFile())
}

func TestWhatIsReadableIsCopiedFromAnotherDisk(t *testing.T) {
	w := NewWithT(t)
	s, path := New(vfs.OS(), t.TempDir(), 3, zap.NewNop()), filepath.Join(t.TempDir(), "segment")
	w.Expect(os.WriteFile(path, append([]byte("lost"), append(make([]byte, copyBytes-4), "kept"...)...), fileMode)).To(Succeed())
	disk := vfstest.NewFault(vfs.OS(), vfstest.Rule{Op: vfstest.OpRename, Err: syscall.EXDEV}, vfstest.Rule{Op: vfstest.OpRead, Times: 1, Err: syscall.EIO})
	w.Expect(s.Keep(found, disk, path)).To(Succeed())
	w.Expect(path).NotTo(BeAnExistingFile())
	w.Expect(os.ReadFile(filepath.Join(s.sets()[0].Path, "segment"))).To(Equal(append(make([]byte, copyBytes), "kept"...)))
}

func TestASegmentMayBePurgedWhileItIsMoved(t *testing.T) {
	for _, during := range []vfstest.Op{vfstest.OpOpen, vfstest.OpRemove} {
		w, dir := NewWithT(t), t.TempDir()
		s, purged, damaged := New(vfs.OS(), t.TempDir(), 3, zap.NewNop()), filepath.Join(dir, "purged"), filepath.Join(dir, "damaged")
		w.Expect(os.WriteFile(purged, nil, fileMode)).To(Succeed())
		w.Expect(os.WriteFile(damaged, nil, fileMode)).To(Succeed())
		disk := vfstest.NewFault(vfs.OS(), vfstest.Rule{Op: vfstest.OpRename, Err: syscall.EXDEV},
			vfstest.Rule{Op: during, Name: "purged", Do: func() { w.Expect(os.Remove(purged)).To(Succeed()) }})
		w.Expect(Set{FS: vfs.OS(), Path: filepath.Join(dir, "missing")}.Move(disk, damaged)).NotTo(Succeed(), "only the source may vanish")
		w.Expect(s.Keep(found, disk, purged, damaged)).To(Succeed())
		w.Expect(filepath.Join(s.sets()[0].Path, "damaged")).To(BeAnExistingFile())
	}
}

// The next start sees only that the files are missing.
func TestInterruptedRepairKeepsItsFirstFinding(t *testing.T) {
	w, s := NewWithT(t), New(vfs.OS(), t.TempDir(), 2, zap.NewNop())
	set, _ := begin(w, s)
	w.Expect(s.Begin(damage.Database, "the file is missing")).To(HaveField("Path", set.Path))
	w.Expect(os.ReadFile(filepath.Join(set.Path, "finding.txt"))).To(ContainSubstring("a flipped bit"))
}

var errDisk = errors.New("the disk is on fire")

// observe returns a function that returns the messages that s has logged since its last call.
func observe(s *Store) func() []string {
	core, logs := observer.New(zap.InfoLevel)
	s.logger = zap.New(core)
	return func() (messages []string) {
		for _, line := range logs.TakeAll() {
			messages = append(messages, line.Message)
		}
		return messages
	}
}

func TestRepairCountsFromItsStartForExactlyADay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, s := NewWithT(t), New(vfs.OS(), t.TempDir(), 1, zap.NewNop())
		for range 2 {
			set, _ := begin(w, s)
			w.Expect(set.Finish()).To(Succeed())
			time.Sleep(window - 1)
			w.Expect(s.Admit(found)).NotTo(Succeed())
			time.Sleep(time.Nanosecond)
			w.Expect(s.Admit(found)).To(Succeed())
		}
	})
}

func TestLimitOfZeroDoesNotBlameTheDisk(t *testing.T) {
	err := New(vfs.OS(), t.TempDir(), 0, zap.NewNop()).Admit(found)
	NewWithT(t).Expect(damage.As(err)).To(HaveField("NextStep", "Automatic repair is off because --max-repairs is 0"))
}

func TestFilesOfTheOperatorAreLeftAlone(t *testing.T) {
	w, s := NewWithT(t), New(vfs.OS(), t.TempDir(), 1, zap.NewNop())
	notes, archive := filepath.Join(s.path, "notes"), filepath.Join(s.path, "20260102T150405.000000000Z-wal.tar")
	w.Expect(os.MkdirAll(notes, dirMode)).To(Succeed())
	w.Expect(os.WriteFile(archive, nil, fileMode)).To(Succeed())
	s.Settle()
	w.Expect(s.sets()).To(BeEmpty())
	w.Expect(os.ReadDir(notes)).To(BeEmpty())
	w.Expect(archive).To(BeAnExistingFile())
}

func TestKeepCountsPrunesAndLogs(t *testing.T) {
	w, s := NewWithT(t), New(vfs.OS(), t.TempDir(), 2, zap.NewNop())
	s.keptBytes = 100
	logged, path := observe(s), filepath.Join(t.TempDir(), "file")
	keep := func(kind damage.Kind) {
		w.Expect(os.WriteFile(path, make([]byte, 100), fileMode)).To(Succeed())
		w.Expect(s.Keep(damage.Errorf(kind, "a flipped bit"), vfs.OS(), path)).To(Succeed())
	}
	keep(damage.Database)
	w.Expect(logged()).To(BeEmpty(), "the file fits exactly")
	keep(damage.WAL)
	w.Expect(logged()).To(HaveExactElements(HavePrefix("moved damaged WAL segments"), "deleted the damaged files of a finished repair"))
	w.Expect(s.Admit(found)).NotTo(Succeed())
	s.Settle()
	w.Expect(s.MakeRoom(1)).To(Succeed())
	w.Expect(logged()).To(BeEmpty(), "there is nothing more to delete")
	w.Expect(filepath.Glob(filepath.Join(s.path, "*", "file"))).To(HaveExactElements(ContainSubstring("-wal")))
}

func TestKeepReportsEachFailure(t *testing.T) {
	for _, op := range []vfstest.Op{vfstest.OpMkdir, vfstest.OpWrite, vfstest.OpSync, vfstest.OpRemove, vfstest.OpSyncDir} {
		for skip, failed := 0, true; failed; skip++ {
			w, mem := NewWithT(t), vfstest.NewMem()
			vfstest.WriteFile(t, mem, "/segment", "entries")
			failed = false
			disk := vfstest.NewFault(mem, vfstest.Rule{Op: op, Skip: skip, Times: 1, Err: errDisk, Do: func() { failed = true }})
			err := New(disk, t.TempDir(), 1, zap.NewNop()).Keep(found, disk, "/segment")
			if failed || skip == 0 {
				w.Expect(err).To(MatchError(errDisk), "%s %d", op, skip)
			} else {
				w.Expect(err).To(Succeed())
			}
		}
	}
}

func TestSettleLogsWhatItCannotDo(t *testing.T) {
	w, disk := NewWithT(t), vfstest.NewFault(vfs.OS())
	s := New(disk, t.TempDir(), 1, zap.NewNop())
	s.keptBytes = 0
	logged := observe(s)
	_, path := begin(w, s)
	readOnly := vfstest.Rule{Op: vfstest.OpSync, Err: errDisk}
	for _, step := range []struct {
		faults []vfstest.Rule
		logs   string
	}{
		{[]vfstest.Rule{readOnly}, "failed to record a repair"},
		{[]vfstest.Rule{{Op: vfstest.OpRemove, Name: "db", Err: errDisk}}, "failed to delete the damaged files of a finished repair"},
		// The repair is recorded by now, and the operator deletes the file at the same time.
		{
			[]vfstest.Rule{readOnly, {Op: vfstest.OpRemove, Name: "db", Do: func() { w.Expect(os.Remove(path)).To(Succeed()) }}},
			"deleted the damaged files of a finished repair",
		},
	} {
		disk.Heal()
		for _, rule := range step.faults {
			disk.Add(rule)
		}
		s.Settle()
		w.Expect(logged()).To(HaveExactElements(step.logs))
	}
}

func TestKeptFilesTakeNoMoreThanTheKnownFreeSpace(t *testing.T) {
	for _, known := range []bool{false, true} {
		w, mem := NewWithT(t), vfstest.NewMem() // its files are sparse, and the free space is that of the real directory
		s := New(mem, t.TempDir(), 1, zap.NewNop())
		s.keptBytes = 1 << 62
		if known {
			w.Expect(os.Mkdir(s.path, dirMode)).To(Succeed())
		}
		set, err := s.Begin(damage.Database, found.Finding())
		w.Expect(err).NotTo(HaveOccurred())
		f, err := vfs.Create(mem, filepath.Join(set.Path, "db"), fileMode)
		w.Expect(err).NotTo(HaveOccurred())
		w.Expect(errors.Join(f.Truncate(s.keptBytes), f.Close())).To(Succeed())
		s.Settle()
		paths, _ := set.files()
		w.Expect(len(paths) == 0).To(Equal(known))
	}
}

func TestMoveWithinADiskNeedsNoCopy(t *testing.T) {
	w, disk := NewWithT(t), vfstest.NewFault(vfs.OS(), vfstest.Rule{Op: vfstest.OpWrite, Name: "copy.part", Err: syscall.ENOSPC})
	_, path := begin(w, New(disk, t.TempDir(), 1, zap.NewNop()))
	w.Expect(os.ReadFile(path)).To(HaveLen(100))
}

func TestUnreadableBlockIsCopiedAsZeros(t *testing.T) {
	w, mem, closed := NewWithT(t), vfstest.NewMem(), false
	block := strings.Repeat("x", copyBytes)
	vfstest.WriteFile(t, mem, "/segment", block+"lost")
	disk := vfstest.NewFault(mem, vfstest.Rule{Op: vfstest.OpRead, Skip: 1, Err: syscall.EIO}, vfstest.Rule{Op: vfstest.OpClose, Do: func() { closed = true }})
	var copied strings.Builder
	w.Expect(copyReadable(&copied, disk, "/segment", copyBytes+4)).To(Succeed())
	w.Expect(strings.TrimPrefix(copied.String(), block)).To(Equal("\x00\x00\x00\x00"))
	w.Expect(closed).To(BeTrue())
}

func TestMoveReportsARenameThatIsNotDurable(t *testing.T) {
	for _, synced := range []string{"from", "to"} {
		dir, disk := t.TempDir(), vfstest.NewFault(vfs.OS())
		path, set := filepath.Join(dir, "from", "db"), Set{FS: disk, Path: filepath.Join(dir, "to")}
		vfstest.WriteFile(t, disk, path, "keys")
		vfstest.WriteFile(t, disk, filepath.Join(set.Path, "other"), "")
		disk.Add(vfstest.Rule{Op: vfstest.OpSyncDir, Name: synced, Err: errDisk})
		NewWithT(t).Expect(set.Move(disk, path)).To(MatchError(errDisk), synced)
	}
}

func TestOnlyFilesOfFinishedRepairsAreDispensable(t *testing.T) {
	w, s := NewWithT(t), New(vfs.OS(), t.TempDir(), 3, zap.NewNop())
	set, file := begin(w, s)
	w.Expect(s.Dispensable()).To(BeEmpty())
	w.Expect(set.Finish()).To(Succeed())
	files := s.Dispensable()
	w.Expect(files).To(HaveLen(1))
	w.Expect(file).To(BeAnExistingFile())
	w.Expect(files[0].Release()).To(Succeed())
	w.Expect(file).NotTo(BeAnExistingFile())
	w.Expect(s.Dispensable()).To(BeEmpty())
}
