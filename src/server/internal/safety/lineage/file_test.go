package lineage

import (
	"math/rand/v2"
	"strings"
	"testing"

	. "github.com/onsi/gomega"

	"quoin.dev/pkg/vfs"
)

// A power cut during a save leaves that state or the one before it.
func TestFileSurvivesPowerCuts(t *testing.T) {
	w := NewWithT(t)
	r := rand.New(rand.NewPCG(1, 2))
	disk := vfs.NewMem()
	w.Expect(vfs.MkdirAll(disk, "/wal", 0o700)).To(Succeed())
	var cuts []*vfs.Mem
	cutting := vfs.NewFault(disk, vfs.Rule{Op: vfs.OpSync, Fail: func() error {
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
	w, disk := NewWithT(t), vfs.NewMem()
	w.Expect(vfs.MkdirAll(disk, "/wal", 0o700)).To(Succeed())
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
