package wal

import (
	"syscall"
	"testing"
	"testing/synctest"

	. "github.com/onsi/gomega"

	"quoin.dev/pkg/vfs/vfstest"
)

func TestSegmentGrowsWithoutASpare(t *testing.T) {
	for _, rule := range []vfstest.Rule{{Op: vfstest.OpPreallocate, Name: "*.tmp", Err: syscall.ENOSPC}, {Op: vfstest.OpOpen, Name: "*.tmp", Err: syscall.EMFILE}} {
		g, mem := NewWithT(t), vfstest.NewMem()
		must(t, create(t, mem, Options{SegmentBytes: 1024}).Close())
		disk := vfstest.NewFault(mem, rule)
		w, _, err := Open("/member/wal", Mark{}, Options{FS: disk, SegmentBytes: 1024})
		must(t, err)
		must(t, w.Append(state(1, 1, 0), entries(1, 100, 1)), w.Sync())
		g.Expect(w.seq).To(BeZero())
		disk.Heal()
		must(t, w.Append(nil, entries(101, 200, 1)), w.Sync(), w.Close())
		g.Expect(w.seq).To(BeEquivalentTo(1))
		g.Expect(Read("/member/wal", Mark{}, Options{FS: mem})).To(HaveField("Entries", HaveLen(200)))
	}
}

func TestCutLeavesTheFreeSpaceToTheRepair(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		w := create(t, mem, Options{SegmentBytes: 1024})
		defer w.Close()
		_, err := w.Cut()
		must(t, err)
		synctest.Wait()
		NewWithT(t).Expect(names(t, mem, "/member/wal")).NotTo(ContainElement(HaveSuffix(".tmp")))
		must(t, w.Append(state(1, 1, 0), entries(1, 100, 1)), w.Sync())
		synctest.Wait()
		NewWithT(t).Expect(names(t, mem, "/member/wal")).To(ContainElement(HaveSuffix(".tmp")))
	})
}

func TestSyncBoundToleratesOnlyAFullDisk(t *testing.T) {
	for cause, fatal := range map[error]bool{syscall.ENOSPC: false, syscall.EIO: true} {
		mem := vfstest.NewMem()
		must(t, create(t, mem, Options{SegmentBytes: 1024}).Close())
		w, _, err := Open("/member/wal", Mark{}, Options{FS: vfstest.NewFault(mem, vfstest.Rule{Op: vfstest.OpSync, Name: SyncedFile, Err: cause}), SegmentBytes: 1024})
		must(t, err)
		NewWithT(t).Expect(w.SyncBound() != nil).To(Equal(fatal))
		must(t, w.Close())
	}
}

func TestPostponedCutIsLoggedAndNotRetriedAtEverySync(t *testing.T) {
	const segmentBytes = cutRetries * 1000
	g, disk := NewWithT(t), vfstest.NewFault(vfstest.NewMem(), vfstest.Rule{Op: vfstest.OpPreallocate, Name: "*.tmp", Skip: 1, Err: syscall.ENOSPC})
	logger, logs := observed()
	w := create(t, disk, Options{SegmentBytes: segmentBytes, Logger: logger})
	for _, step := range []struct{ bytes, warnings int }{{segmentBytes, 1}, {400, 1}, {400, 1}, {400, 2}} {
		must(t, appendBytes(w, step.bytes), w.Sync())
		g.Expect(logs.FilterMessageSnippet("cannot allocate the next WAL segment").Len()).To(Equal(step.warnings))
	}
	must(t, w.Close())
}
