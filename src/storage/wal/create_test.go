package wal

import (
	"errors"
	"testing"

	. "github.com/onsi/gomega"

	"go.etcd.io/raft/v3/raftpb"
	"quoin.dev/pkg/vfs"
	"quoin.dev/pkg/vfs/vfstest"
)

func createAndCut(fsys vfs.FS) error {
	w, err := Create("/member/wal", []byte("metadata"), Options{FS: fsys, SegmentBytes: 4096})
	if err != nil {
		return err
	}
	_, err = w.Cut()
	return errors.Join(err, w.Close())
}

func TestCreateRemovesAllLeftovers(t *testing.T) {
	mem := logOf(t)
	for _, name := range append(LineageFiles[:], SyncedFile) {
		writeFile(t, mem, "/member/wal/"+name, []byte("old"))
	}
	expectEachFailure(t, mem, vfstest.OpRemove, "lineage.*", createAndCut)
	must(t, createAndCut(mem))
	NewWithT(t).Expect(names(t, mem, "/member/wal")).To(ConsistOf(SyncedFile, HaveSuffix(segmentSuffix), HaveSuffix(segmentSuffix)))
}

func TestSegmentIsAllocatedLockedAndSyncedBeforeItIsUsed(t *testing.T) {
	g, mem := NewWithT(t), logOf(t)
	g.Expect(expectEachFailure(t, mem, vfstest.OpSync, "*.tmp", createAndCut)).To(Equal(3), "the first segment, the spare, and its header")
	for _, rule := range []vfstest.Rule{{Op: vfstest.OpPreallocate, Times: 1}, {Op: vfstest.OpLock}} {
		rule.Name, rule.Err = "*.tmp", errDisk
		g.Expect(createAndCut(newStrictFS(t, afterKill(mem), rule))).To(MatchError(errDisk), string(rule.Op))
	}
}

func TestCutBeforeTheFirstHardState(t *testing.T) {
	mem := logOf(t)
	must(t, createAndCut(mem))
	g, c := NewWithT(t), read(t, mem, Mark{})
	g.Expect(c.HardState.String()).To(BeEmpty())
	g.Expect(c.Entries).To(BeEmpty())
	g.Expect(readSynced("/member/wal", mem).seq).To(BeEquivalentTo(1), "the loss of the new segment would be detected")
}

func TestSyncCutsASegmentThatIsExactlyFull(t *testing.T) {
	enc := logStart(t)
	enc.entry(entry(1, 1, "value"))
	for spareBytes, want := range []uint64{1, 0} {
		w := create(t, vfstest.NewMem(), Options{SegmentBytes: int64(len(enc.buf) + spareBytes)})
		must(t, w.Append(nil, []*raftpb.Entry{entry(1, 1, "value")}), w.Close())
		w, _, err := Open(w.dir, Mark{}, w.options)
		must(t, err, w.Sync(), w.Close())
		NewWithT(t).Expect(w.seq).To(Equal(want), "with %d free bytes", spareBytes)
	}
}
