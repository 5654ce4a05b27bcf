package wal

import (
	"math/rand/v2"
	"strings"
	"syscall"
	"testing"

	. "github.com/onsi/gomega"
	"go.etcd.io/raft/v3/raftpb"

	"quoin.dev/pkg/vfs"
	"quoin.dev/pkg/vfs/vfstest"
)

func appendBytes(w *WAL, n int) error {
	return w.Append(state(1, 1, 0), []*raftpb.Entry{entry(w.last+1, 1, strings.Repeat("x", n))})
}

func TestZerosOnlyUnderLightLoad(t *testing.T) {
	g := NewWithT(t)
	var writes, syncs int
	disk := vfstest.NewFault(vfstest.NewMem(),
		vfstest.Rule{Op: vfstest.OpWrite, Name: "*.wal", Do: func() { writes++ }}, vfstest.Rule{Op: vfstest.OpSync, Name: "*.wal", Do: func() { syncs++ }})
	steps := func(w *WAL, records, size int) int {
		writes, syncs = 0, 0
		for range records {
			must(t, appendBytes(w, size), w.Sync())
		}
		return writes - records
	}
	w := create(t, disk, Options{})
	g.Expect(steps(w, 100, 1000)).To(Equal(2))
	g.Expect(syncs).To(Equal(100))
	g.Expect(steps(w, 10, 70_000)).To(BeZero())
	g.Expect(steps(w, 30, 100)).To(Equal(1))
	must(t, w.Close(), disk.RemoveAll("/member"))

	w = create(t, vfs.NoSync(disk), Options{})
	g.Expect(steps(w, 10, 1000)).To(BeZero())
	must(t, w.Close())
}

func TestZerosSurvivePowerCuts(t *testing.T) {
	const segmentBytes = zeroStepBytes + 20_000
	g, r, mem := NewWithT(t), rand.New(rand.NewPCG(1, 2)), vfstest.NewMem()
	disk := vfstest.NewFault(mem)
	w := create(t, disk, Options{SegmentBytes: segmentBytes})
	defer w.Close()
	var cuts []*vfstest.Mem
	disk.Add(vfstest.Rule{Op: vfstest.OpSync, Name: "*.wal", Do: func() { cuts = append(cuts, mem.PowerCut(func() bool { return r.IntN(4) > 0 })) }})
	for w.seq < 2 {
		seq := w.seq
		must(t, appendBytes(w, r.IntN(lightSyncBytes)), w.Sync())
		if w.seq == seq {
			g.Expect(w.zeroing.end - w.offset).To(And(BeNumerically(">=", 0), BeNumerically("<=", zeroStepBytes)))
		}
		g.Expect(w.file.Stat()).To(HaveField("Size()", BeEquivalentTo(segmentBytes)))
		g.Expect(read(t, mem.PowerCut(nil), Mark{}).Entries).To(HaveLen(int(w.last)))
		for ; len(cuts) > 0; cuts = cuts[1:] {
			again, c, err := Open("/member/wal", Mark{}, Options{FS: cuts[0], SegmentBytes: segmentBytes})
			must(t, err)
			g.Expect(len(c.Entries)).To(BeNumerically(">=", w.last-1))
			must(t, appendBytes(again, 10), again.Sync(), again.Close())
			g.Expect(read(t, again.options.FS, Mark{}).Entries).To(HaveLen(len(c.Entries) + 1))
		}
	}
}

func TestZerosTolerateOnlyAFullDisk(t *testing.T) {
	for cause, fatal := range map[error]bool{syscall.ENOSPC: false, syscall.EIO: true} {
		disk := vfstest.NewFault(vfstest.NewMem())
		w := create(t, disk, Options{})
		must(t, appendBytes(w, 10))
		disk.Add(vfstest.Rule{Op: vfstest.OpWrite, Name: "*.wal", Err: cause, ShortBytes: 100})
		NewWithT(t).Expect(w.Sync() != nil).To(Equal(fatal))
		NewWithT(t).Expect(w.Close() != nil).To(Equal(fatal))
	}
}

func TestZerosFillTheWholeStepOfARealFile(t *testing.T) {
	disk := newStrictFS(t, vfs.OS())
	w, err := Create(t.TempDir(), nil, Options{FS: disk, SegmentBytes: 2 * zeroStepBytes})
	must(t, err, appendBytes(w, 10))
	w.zeroing.enabled = true // as on ext4
	disk.writtenBytes.Store(0)
	must(t, w.Sync(), w.Close())
	NewWithT(t).Expect(disk.writtenBytes.Load()).To(Equal(zeroStepBytes - w.offset))
}
