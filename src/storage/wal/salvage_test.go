package wal

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	. "github.com/onsi/gomega"

	"go.etcd.io/raft/v3/raftpb"
	"quoin.dev/pkg/vfs"
	"quoin.dev/pkg/vfs/vfstest"
)

// salvage returns the indexes of the entries and the gaps. Every entry must be right, and a gap must precede every skipped index.
func salvage(t *testing.T, name string, fsys vfs.FS) (indexes []uint64, gaps []Gap) {
	t.Helper()
	last, gapSince := uint64(0), false
	must(t, Salvage("/member/wal", Options{FS: fsys}, func(r Record) error {
		if e := r.Entry; e != nil {
			if string(e.GetData()) != zerosValue || e.GetIndex() <= last || e.GetIndex() > last+1 && !gapSince {
				t.Errorf("%s: wrong entry %d after entry %d", name, e.GetIndex(), last)
			}
			indexes, last, gapSince = append(indexes, e.GetIndex()), e.GetIndex(), false
		}
		return nil
	}, func(g Gap) error {
		gaps, gapSince = append(gaps, g), true
		return nil
	}))
	if last < zerosEntries && !gapSince {
		t.Errorf("%s: no gap after entry %d", name, last)
	}
	return indexes, gaps
}

func TestSalvage(t *testing.T) {
	g := NewWithT(t)
	mem, w, segments := zerosLog(t)
	indexes, gaps := salvage(t, "intact", mem)
	g.Expect(indexes).To(HaveLen(zerosEntries))
	g.Expect(gaps).To(BeEmpty())

	first, err := mem.Stat(segments[0].path)
	must(t, err)
	for i, end := range []int64{first.Size(), w.offset} {
		eachDamage(t, mem, segments[i].path, end, func(name string, after *vfstest.Mem) {
			if name == "deleted" && i == 0 {
				return // as if purged
			}
			indexes, gaps := salvage(t, name, after)
			g.Expect(gaps).ToNot(BeEmpty(), name)
			g.Expect(gaps).To(HaveEach(HaveField("Torn", false)), name)
			if lostMax, ok := map[string]int{"flip": 1, "512 ": 2, "4096": 5}[name[:4]]; ok {
				g.Expect(len(indexes)).To(BeNumerically(">=", zerosEntries-lostMax), name)
			}
		})
	}
}

// TestSalvageDamagedHeads flips each byte around the head of a record. No more than its successor is lost with it.
func TestSalvageDamagedHeads(t *testing.T) {
	mem, _, segments := zerosLog(t)
	original, err := vfs.ReadFile(mem, segments[0].path)
	must(t, err)
	for at := range int64(160) {
		overwrite(t, mem, segments[0].path, at, []byte{original[at] ^ 0x41})
		if indexes, _ := salvage(t, "head", mem); len(indexes) < zerosEntries-1 {
			t.Errorf("byte %d: only entries %v", at, indexes)
		}
		overwrite(t, mem, segments[0].path, at, original[at:at+1])
	}
}

func TestSalvageReadError(t *testing.T) {
	g := NewWithT(t)
	mem, _, segments := zerosLog(t)
	name := segments[0].path[len("/member/wal/"):]
	whole, block := vfstest.Rule{Op: vfstest.OpRead, Name: name, Times: 1, Err: syscall.EIO}, vfstest.Rule{Op: vfstest.OpRead, Name: name, Skip: 2, Times: 1, Err: syscall.EIO}
	indexes, gaps := salvage(t, "read error", vfstest.NewFault(mem, whole, block))
	g.Expect(gaps).To(ConsistOf(HaveField("Reason", ContainSubstring("cannot read it"))))
	g.Expect(len(indexes)).To(BeNumerically(">=", zerosEntries-5))
}

func TestSalvageTornTail(t *testing.T) {
	g := NewWithT(t)
	mem, w, segments := zerosLog(t)
	end := w.offset
	for i := range uint64(4) {
		must(t, w.Append(nil, []*raftpb.Entry{entry(zerosEntries+1+i, 1, zerosValue)}))
	}
	overwrite(t, mem, segments[1].path, end, make([]byte, sectorBytes-end%sectorBytes))
	indexes, gaps := salvage(t, "torn", mem)
	g.Expect(gaps).To(ConsistOf(And(HaveField("Torn", true), HaveField("Offset", end))))
	g.Expect(slices.Max(indexes)).To(BeEquivalentTo(zerosEntries + 4))
}

// salvaged returns what Salvage reports for a log of tenEach: the indexes of the entries that are lost, the gaps and the number of records.
func salvaged(t *testing.T, fsys vfs.FS) (lost []uint64, gaps []Gap, records int) {
	t.Helper()
	for index := range uint64(50) {
		lost = append(lost, index+1)
	}
	must(t, Salvage("/member/wal", Options{FS: fsys}, func(r Record) error {
		lost = slices.DeleteFunc(lost, func(index uint64) bool { return index == r.Entry.GetIndex() })
		records++
		return nil
	}, func(g Gap) error {
		gaps = append(gaps, g)
		return nil
	}))
	return lost, gaps, records
}

func TestSalvageReportsExactlyWhatIsLost(t *testing.T) {
	w, segments := tenEach(t)
	mem, path, newest := w.options.FS.(*vfstest.Mem), segments[1].path, segments[5].path
	at := map[uint64]int64{} // offsets of entries
	_, err := Records(w.dir, w.options, func(r Record) error {
		at[r.Entry.GetIndex()] = r.Offset
		return nil
	})
	must(t, err)
	original, err := vfs.ReadFile(mem, path)
	must(t, err)
	flip := func(offset int64) func(*strictFS) {
		return func(d *strictFS) { overwrite(t, d, path, offset, []byte{original[offset] ^ 1}) }
	}
	fail := func(op vfstest.Op) func(*strictFS) {
		return func(d *strictFS) { d.Add(vfstest.Rule{Op: op, Name: filepath.Base(path), Err: syscall.EIO}) }
	}
	unreadable := func(op vfstest.Op) []Gap {
		return []Gap{{Path: path, Reason: fmt.Sprintf("cannot read it: %s %s: %v", op, path, syscall.EIO)}}
	}
	damaged := func(from, to int64) []Gap {
		return []Gap{{Path: path, Offset: from, Bytes: to - from, Reason: "the records are damaged"}}
	}
	_, _, all := salvaged(t, mem)
	const header, full = 3, 3 + 10 + 1 // records in the newest segment, and in any other
	for name, c := range map[string]struct {
		inject  func(*strictFS)
		entries int // that are lost
		records int
		gaps    []Gap
	}{
		"data":                {flip(at[13] + 30), 1, 1, damaged(at[13], at[14])},
		"stored checksum":     {flip(at[13] + lengthBytes + crcOffset), 1, 1, damaged(at[13], at[14])},
		"head":                {flip(at[13] + lengthBytes), 2, 2, damaged(at[13], at[15])},
		"head of the segment": {flip(lengthBytes), 0, 1, damaged(0, metadataOffset)},
		"length":              {flip(at[13]), 0, 0, nil},
		"open fails":          {fail(vfstest.OpOpen), 10, full, unreadable(vfstest.OpOpen)},
		"reads fail":          {fail(vfstest.OpRead), 10, full, unreadable(vfstest.OpRead)},
		"purged":              {func(d *strictFS) { must(t, d.Remove(segments[0].path)) }, 10, full, nil},
		"missing segments": {
			func(d *strictFS) { must(t, d.Remove(path), d.Remove(segments[2].path)) },
			20, 2 * full, []Gap{{Path: w.dir, Reason: "segments 1 to 2 are missing"}},
		},
		"lost end of an older segment": {
			func(d *strictFS) { truncate(t, d, path, at[20]) },
			1, 2, []Gap{{Path: path, Offset: at[20], Reason: "the next segment does not continue this one"}},
		},
		"older segment looks torn": {
			func(d *strictFS) { truncate(t, d, path, at[20]+24); must(t, d.Remove(syncedPath)) },
			1, 2, []Gap{{Path: path, Offset: at[20], Bytes: 24, Reason: "the records are damaged or missing"}},
		},
		"lost end of the newest segment": {
			func(d *strictFS) { truncate(t, d, newest, metadataOffset) },
			0, header - 1, []Gap{{newest, metadataOffset, w.offset - metadataOffset, "synced records are damaged or missing", false}},
		},
		"SyncedFile of another log": {func(d *strictFS) { writeSynced(t, d, w.dir, position{9, 9, 9}, nil) }, 0, 0, nil},
		"read error, then damage": {
			func(d *strictFS) {
				flip(at[13] + 30)(d)
				d.Add(vfstest.Rule{Op: vfstest.OpOpen, Name: filepath.Base(segments[0].path), Err: syscall.EIO})
			},
			11, full + 1, append([]Gap{{
				Path: segments[0].path, Reason: fmt.Sprintf("cannot read it: open %s: %v", segments[0].path, syscall.EIO),
			}}, damaged(at[13], at[14])...),
		},
	} {
		disk := newStrictFS(t, afterKill(mem))
		c.inject(disk)
		if lost, gaps, records := salvaged(t, disk); len(lost) != c.entries || all-records != c.records || !slices.Equal(gaps, c.gaps) {
			t.Errorf("%s: lost %d records with the entries %v\n got gaps %+v\nwant gaps %+v", name, all-records, lost, gaps, c.gaps)
		}
	}
}

// Unlike an I/O error, these failures say nothing about the data.
func TestSalvageReportsFailuresThatAreNotDamage(t *testing.T) {
	mem := logOf(t, logStart(t).buf)
	for op, name := range map[vfstest.Op]string{vfstest.OpReadDir: "", vfstest.OpOpen: "*.wal", vfstest.OpStat: "*.wal"} {
		expectEachFailure(t, mem, op, name, func(fsys vfs.FS) error {
			return Salvage("/member/wal", Options{FS: fsys}, func(Record) error { return nil }, func(Gap) error { return nil })
		})
	}
}

func TestSalvageStopsAtTheFirstErrorOfACallback(t *testing.T) {
	g := NewWithT(t)
	w, segments := tenEach(t)
	overwrite(t, w.options.FS, segments[0].path, 200, []byte("changed"))
	disk, enough := newStrictFS(t, w.options.FS), errors.New("enough")
	reads, stopped := disk.count(vfstest.OpRead, "*.wal"), false
	g.Expect(Salvage(w.dir, Options{FS: disk}, func(Record) error {
		g.Expect(stopped).To(BeFalse(), "a record followed the error")
		return nil
	}, func(Gap) error {
		stopped = true
		return enough
	})).To(Equal(enough))
	g.Expect(reads.Load()).To(BeEquivalentTo(1), "only the first segment is read")
}
