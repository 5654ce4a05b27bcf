package lineage

import (
	"errors"
	"io/fs"
	"math/rand/v2"
	"strings"
	"syscall"
	"testing"

	. "github.com/onsi/gomega"

	"quoin.dev/pkg/vfs"
	"quoin.dev/pkg/vfs/vfstest"
)

func newDisk(w *WithT) *vfstest.Mem {
	disk := vfstest.NewMem()
	w.Expect(vfs.MkdirAll(disk, "/wal", 0o700)).To(Succeed())
	return disk
}

// A power cut during a save leaves that state or the one before it.
func TestFileSurvivesPowerCuts(t *testing.T) {
	w := NewWithT(t)
	r := rand.New(rand.NewPCG(1, 2))
	disk := newDisk(w)
	var cuts []*vfstest.Mem
	cutting := vfstest.NewFault(disk, vfstest.Rule{Op: vfstest.OpSync, Fail: func() error {
		cuts = append(cuts, disk.PowerCut(func() bool { return r.IntN(4) > 0 }))
		return nil
	}})
	file, stored, err := OpenFile(cutting, "/wal")
	w.Expect(err).NotTo(HaveOccurred())
	w.Expect(stored).To(BeNil())

	s := member(1, 2, logOf("", 1, 2))
	w.Expect(file.Save(*s)).To(Succeed())
	for round := range uint64(100) {
		before := s.Clone()
		s.Directory = s.Directory.Restarted(round)
		s.Peers[2+round%20] = s.Directory // it outgrows a block
		cuts = nil
		w.Expect(file.Save(*s)).To(Succeed())
		w.Expect(cuts).NotTo(BeEmpty())
		for _, cut := range cuts {
			stored, err := Read(cut, "/wal")
			w.Expect(err).NotTo(HaveOccurred())
			w.Expect(stored).To(Or(Equal(s), Equal(&before)))
		}
		stored, err := Read(disk.PowerCut(nil), "/wal")
		w.Expect(err).NotTo(HaveOccurred())
		w.Expect(stored).To(Equal(s))
	}
}

// countingFile adds up the bytes that are written.
type countingFile struct {
	vfs.File
	written *int
}

func (f countingFile) WriteAt(p []byte, at int64) (int, error) {
	*f.written += len(p)
	return f.File.WriteAt(p, at)
}

func TestSaveWritesOnlyUsedPages(t *testing.T) {
	w := NewWithT(t)
	disk := newDisk(w)
	file, _, err := OpenFile(disk, "/wal")
	w.Expect(err).NotTo(HaveOccurred())
	s, written := member(1, 2, logOf("", 1, 2)), 0
	w.Expect(file.Save(*s)).To(Succeed())
	for i, slot := range file.slots {
		w.Expect(slot.Stat()).To(HaveField("Size()", BeEquivalentTo(blockBytes)))
		file.slots[i] = countingFile{slot, &written}
	}
	for _, c := range []struct{ text, pages int }{{0, 1}, {pageBytes, 2}, {blockBytes, 8}, {blockBytes, 5}, {0, 5}, {0, 1}} {
		s.Conflict = strings.Repeat("x", c.text)
		for range file.slots {
			written = 0
			w.Expect(file.Save(*s)).To(Succeed())
			w.Expect(written).To(Equal(c.pages * pageBytes))
			w.Expect(Read(disk.PowerCut(nil), "/wal")).To(Equal(s))
		}
	}
}

// recordingFS remembers the files that were opened.
type recordingFS struct {
	vfs.FS
	files []vfs.File
}

func (r *recordingFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	file, err := r.FS.OpenFile(name, flag, perm)
	if err == nil {
		r.files = append(r.files, file)
	}
	return file, err
}

// save opens the files, saves a state, and closes them.
func save(fsys vfs.FS, s *State) error {
	file, _, err := OpenFile(fsys, "/wal")
	if err != nil {
		return err
	}
	return errors.Join(file.Save(*s), file.Close())
}

func TestEveryDiskErrorIsReturnedAndLeaksNoFile(t *testing.T) {
	w := NewWithT(t)
	before, after := member(1, 2, logOf("", 1, 2)), member(1, 3, logOf("", 1, 2, 2))
	for _, op := range []vfstest.Op{vfstest.OpOpen, vfstest.OpRead, vfstest.OpWrite, vfstest.OpSync, vfstest.OpSyncDir} {
		for skip, failed := 0, true; failed; skip++ {
			disk := &recordingFS{FS: newDisk(w)}
			w.Expect(save(disk, before)).To(Succeed())
			failed = false
			err := save(vfstest.NewFault(disk, vfstest.Rule{Op: op, Skip: skip, Times: 1, Err: syscall.EPERM, Do: func() { failed = true }}), after)
			w.Expect(errors.Is(err, syscall.EPERM)).To(Equal(failed), "%s %d: %v", op, skip, err)
			for _, file := range disk.files {
				w.Expect(file.Close()).To(MatchError(fs.ErrClosed), "%s %d", op, skip)
			}
			w.Expect(Read(disk, "/wal")).To(Or(Equal(before), Equal(after)))
		}
	}
}

func TestUnreadableFileCountsAsTorn(t *testing.T) {
	w := NewWithT(t)
	disk, before := newDisk(w), member(1, 2, logOf("", 1, 2))
	w.Expect(save(disk, before)).To(Succeed())
	w.Expect(save(disk, member(1, 3, logOf("", 1, 2, 2)))).To(Succeed())
	w.Expect(Read(vfstest.NewFault(disk, vfstest.Rule{Op: vfstest.OpRead, Name: "lineage.0", Err: syscall.EIO}), "/wal")).To(Equal(before))
}

func TestOpenSyncsTheRecordThatItReturns(t *testing.T) {
	w := NewWithT(t)
	disk, s := newDisk(w), member(1, 2, logOf("", 1, 2))
	w.Expect(save(vfstest.NewFault(disk, vfstest.Rule{Op: vfstest.OpSync, Skip: 1, Err: syscall.EIO}), s)).To(MatchError(syscall.EIO))
	_, stored, err := OpenFile(disk, "/wal")
	w.Expect(err).NotTo(HaveOccurred())
	w.Expect(stored).To(Equal(s))
	w.Expect(Read(disk.PowerCut(nil), "/wal")).To(Equal(s))
}
