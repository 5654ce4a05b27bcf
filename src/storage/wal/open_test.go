package wal

import (
	"bytes"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"syscall"
	"testing"

	. "github.com/onsi/gomega"

	"quoin.dev/pkg/rare"
	"quoin.dev/pkg/vfs"
	"quoin.dev/pkg/vfs/vfstest"
)

func TestOpenTellsWhatToDoAboutALockedLog(t *testing.T) {
	mem, _, _ := zerosLog(t)
	NewWithT(t).Expect(reopen(newStrictFS(t, mem))).To(MatchError(ContainSubstring("is in use; stop the other process")))
}

func TestOpenRewritesExactlyWhatMayNotBeSynced(t *testing.T) {
	mem, w, _ := zerosLog(t)
	synced := w.offset
	must(t, w.Append(nil, entries(zerosEntries+1, zerosEntries+3, 1)))
	for _, c := range []struct {
		synced position
		want   int64
	}{
		{position{1, synced, w.bound.log}, w.offset - synced},
		{position{1, w.offset, w.bound.log}, 0},
		{position{0, synced, w.bound.log}, w.offset},
		{position{1, synced, logID([]byte("other"))}, w.offset},
	} {
		disk := newStrictFS(t, afterKill(mem))
		writeSynced(t, disk, "/member/wal", c.synced, nil)
		syncs := disk.count(vfstest.OpSync, "*.wal")
		must(t, reopen(disk))
		if got := disk.writtenBytes.Load(); got != c.want || syncs.Load() != 1 {
			t.Errorf("synced up to %+v: wrote %d bytes with %d syncs, want %d with 1", c.synced, got, syncs.Load(), c.want)
		}
	}
}

func TestOpenRewritesMoreThanOneBuffer(t *testing.T) {
	enc := logStart(t)
	enc.entry(entry(1, 1, strings.Repeat("x", readBytes)))
	disk := newStrictFS(t, logOf(t, enc.buf))
	must(t, reopen(disk))
	NewWithT(t).Expect(disk.writtenBytes.Load()).To(BeEquivalentTo(len(enc.buf)))
}

func TestOpenNeedsNoAccessToTheParentDirectory(t *testing.T) {
	g, mem := NewWithT(t), logOf(t, logStart(t).buf)
	denied := func(dir string) vfs.FS {
		return newStrictFS(t, mem, vfstest.Rule{Op: vfstest.OpSyncDir, Name: dir, Err: fs.ErrPermission})
	}
	g.Expect(reopen(denied("member"))).To(Succeed())
	g.Expect(reopen(denied("wal"))).To(MatchError(fs.ErrPermission))
	g.Expect(expectEachFailure(t, mem, vfstest.OpSyncDir, "", reopen)).To(Equal(2))
}

func TestOpenCompletesTheHeaderOfTheNewestSegment(t *testing.T) {
	first := logStart(t)
	first.entry(entry(1, 1, "value"))
	first.state(hardState{1, 1, 1})
	header := segmentStart(first.crc, "metadata").buf
	for _, kept := range []int{0, metadataOffset, len(header)} {
		g, mem := NewWithT(t), logOf(t, first.buf, header[:kept])
		if kept < len(header) {
			expectEachFailure(t, mem, vfstest.OpWrite, "*.wal", reopen)
		}
		o := Options{FS: mem, SegmentBytes: 4096, Meter: NewMeter()}
		w, _, err := Open("/member/wal", Mark{}, o)
		must(t, err)
		g.Expect(summary(read(t, mem.PowerCut(nil), Mark{}))).To(Equal("{1 1 1} 1/1"), "%d bytes were kept", kept)
		must(t, w.Sync())
		g.Expect(o.Meter.Fsync.Snapshot().Count).To(BeZero(), "Open has synced the header")
		must(t, w.Append(nil, entries(2, 2, 1)), w.Close())
		g.Expect(summary(read(t, mem, Mark{}))).To(Equal("{1 1 1} 1/1 2/1"), "%d bytes were kept", kept)
	}
}

func TestOpenKeepsDataAfterTheEndIfItMayHaveBeenAcknowledged(t *testing.T) {
	empty, used := logStart(t), logStart(t)
	used.entry(entry(1, 1, "value"))
	stray, path := append(make([]byte, 2*sectorBytes), "record"...), segmentPath("/member/wal", 0, 0)
	for name, c := range map[string]struct {
		segment        []byte
		synced, noSync bool
		kept           bool
	}{
		"no synced position": {segment: slices.Concat(used.buf, stray), kept: true},
		"synced position":    {segment: slices.Concat(used.buf, stray), synced: true},
		"no fsync":           {segment: slices.Concat(used.buf, stray), noSync: true},
		"no entries":         {segment: slices.Concat(empty.buf, stray)},
		"only zeros":         {segment: slices.Concat(used.buf, stray[:2*sectorBytes])},
	} {
		g, mem := NewWithT(t), logOf(t, c.segment)
		var fsys vfs.FS = mem
		switch {
		case c.synced:
			writeSynced(t, mem, "/member/wal", position{0, int64(len(used.buf)), logID([]byte("metadata"))}, nil)
		case c.noSync:
			fsys = vfs.NoSync(mem)
		case c.kept:
			expectEachFailure(t, mem, vfstest.OpRead, "*.wal", reopen)
			g.Expect(reopen(newStrictFS(t, mem, vfstest.Rule{Op: vfstest.OpStat, Skip: 2, Name: "*.wal", Err: errDisk}))).To(MatchError(errDisk))
		}
		must(t, reopen(fsys))
		if c.kept {
			g.Expect(vfs.ReadFile(mem, fmt.Sprintf("%s.%d.broken", path, len(used.buf)))).To(Equal(c.segment), name)
		} else {
			g.Expect(names(t, mem, "/member/wal")).NotTo(ContainElement(HaveSuffix(brokenSuffix)), name)
		}
	}
}

// tornAfterStart returns a segment whose first entry is torn, and the offset of that.
func tornAfterStart(t *testing.T) (segment []byte, offset int64) {
	start := logStart(t)
	return slices.Concat(start.buf, endings(start)["lost sector"].bytes), int64(len(start.buf))
}

func TestRepairIsLoggedAndKeepsASparseCopy(t *testing.T) {
	segment, offset := tornAfterStart(t)
	segment = append(append(segment, make([]byte, 2*readBytes-len(segment))...), "last"...)
	g, disk, path := NewWithT(t), newStrictFS(t, logOf(t, segment)), segmentPath("/member/wal", 0, 0)
	logger, logs := observed()
	const reached = "wal: the log ended in a torn record"
	before := rare.Counts()[reached]
	for range 2 { // the second time, there is nothing to repair
		w, _, err := Open("/member/wal", Mark{}, Options{FS: disk, SegmentBytes: 4096, Logger: logger})
		must(t, err, w.Close())
	}
	kept, err := vfs.ReadFile(disk, path+brokenSuffix)
	g.Expect(bytes.Equal(kept, segment), err).To(BeTrue(), "the copy is complete")
	g.Expect(disk.writtenBytes.Load()).To(BeNumerically("<", 2*readBytes), "blocks of zeros take no space")
	g.Expect(rare.Counts()[reached]).To(Equal(before + 1))
	place := And(HaveKeyWithValue("path", path), HaveKeyWithValue("offset", offset))
	g.Expect(logs.All()).To(HaveExactElements(
		And(HaveField("Message", ContainSubstring("ends in a partially written record")), HaveField("ContextMap()", place)),
		And(HaveField("Message", ContainSubstring("kept a copy")), HaveField("ContextMap()", HaveKeyWithValue("copy", path+brokenSuffix)))))
}

func TestFullDiskPreventsARepairOnlyIfTheRecordMayHaveBeenAcknowledged(t *testing.T) {
	segment, offset := tornAfterStart(t)
	g, mem := NewWithT(t), logOf(t, segment)
	full := newStrictFS(t, mem, vfstest.Rule{Op: vfstest.OpWrite, Name: "*" + brokenSuffix, Err: syscall.ENOSPC})
	g.Expect(reopen(full)).To(MatchError(syscall.ENOSPC))
	g.Expect(vfs.ReadFile(mem, segmentPath("/member/wal", 0, 0))).To(Equal(segment))

	writeSynced(t, mem, "/member/wal", position{0, offset, logID([]byte("metadata"))}, nil)
	for _, op := range []vfstest.Op{vfstest.OpOpen, vfstest.OpWrite, vfstest.OpClose} {
		expectEachFailure(t, mem, op, "*"+brokenSuffix, reopen)
	}
	g.Expect(reopen(full)).To(Succeed())
	g.Expect(names(t, mem, "/member/wal")).NotTo(ContainElement(HaveSuffix(brokenSuffix)), "an incomplete copy is removed")
}

func TestOpenLogWorksWithoutFileSizes(t *testing.T) {
	disk := newStrictFS(t, vfstest.NewMem())
	w := create(t, disk, Options{SegmentBytes: 4096})
	disk.Add(vfstest.Rule{Op: vfstest.OpStat, Err: errDisk})
	must(t, w.Append(state(1, 1, 3), entries(1, 3, 1)), w.Sync())
	_, err := w.Cut()
	must(t, err, w.CheckFiles(), w.Close())
}

func TestCloseReportsEachFailure(t *testing.T) {
	mem := logOf(t, logStart(t).buf)
	for _, name := range []string{"*.wal", "*.tmp"} {
		expectEachFailure(t, mem, vfstest.OpClose, name, reopen)
	}
	expectEachFailure(t, mem, vfstest.OpRemove, "*.tmp", reopen)
	must(t, reopen(newStrictFS(t, mem, vfstest.Rule{Op: vfstest.OpPreallocate, Name: "*.tmp", Err: errDisk}))) // the spare was never needed
}

func TestClosedLogTouchesNoFiles(t *testing.T) {
	w, _ := tenEach(t)
	must(t, w.Close(), w.SyncBound(), w.Release(50))
	removed, _, err := w.PurgeSegments(Retention{})
	NewWithT(t).Expect(removed, err).To(BeEmpty())
}

func TestFailedSyncInCloseDoesNotAdvanceThePosition(t *testing.T) {
	g, disk := NewWithT(t), newStrictFS(t, vfstest.NewMem())
	w := create(t, disk, Options{SegmentBytes: 4096})
	before := w.syncedPosition()
	must(t, w.Append(nil, entries(1, 3, 1)))
	disk.Add(vfstest.Rule{Op: vfstest.OpSync, Name: "*.wal", Err: errDisk})
	g.Expect(w.Close()).To(MatchError(errDisk))
	g.Expect(w.syncedPosition()).To(Equal(before))
	g.Expect(readSynced(w.dir, disk)).To(Equal(before))
}
