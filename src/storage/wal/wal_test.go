package wal

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	. "github.com/onsi/gomega"
	"google.golang.org/protobuf/proto"

	"go.etcd.io/raft/v3/raftpb"
	"quoin.dev/pkg/vfs"
	"quoin.dev/pkg/vfs/vfstest"
	"quoin.dev/storage/walpb"
)

// TestFrameTwin compares frames with what generated code makes of walpb.Record.
func TestFrameTwin(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	var enc encoder
	for range 2000 {
		e := &raftpb.Entry{Term: new(rng.Uint64() >> rng.IntN(64)), Index: new(rng.Uint64() >> rng.IntN(64)), Data: make([]byte, rng.IntN(700))}
		if rng.IntN(2) == 0 {
			e.Type = raftpb.EntryConfChange.Enum()
		}
		if rng.IntN(4) == 0 {
			e.Data = nil
		}
		for i := range e.Data {
			e.Data[i] = byte(rng.Uint32())
		}
		if rng.IntN(4) == 0 {
			enc.crc = rng.Uint32() >> rng.IntN(32) // short checksums are rare by themselves
		}
		enc.buf = enc.buf[:0]
		enc.entry(e)

		data, err := proto.Marshal(e)
		must(t, err)
		record, err := (&walpb.Record{Type: new(int64(typeEntry)), Crc: new(enc.crc), Data: data}).MarshalVT()
		must(t, err)
		recordBytes, err := parseLength(uint64(enc.buf[0]) | uint64(enc.buf[1])<<8 | uint64(enc.buf[7])<<56)
		must(t, err)
		if int(recordBytes) != len(record) || !bytes.Equal(enc.buf[lengthBytes:lengthBytes+recordBytes], record) || len(enc.buf)%8 != 0 {
			t.Fatalf("entry %v: frame %x, record %x", e, enc.buf, record)
		}
		h, err := parseHead(record)
		must(t, err)
		if h.recordBytes() != recordBytes || h.crc != enc.crc || !bytes.Equal(record[h.bytes:], data) {
			t.Fatalf("head %+v of %x", h, record)
		}
	}
}

func TestReopenAppend(t *testing.T) {
	g := NewWithT(t)
	mem := vfstest.NewMem()
	m := NewMeter()
	w := create(t, mem, Options{Meter: m})
	g.Expect(Exists("/member/wal", mem)).To(BeTrue())
	_, err := Create("/member/wal", nil, Options{FS: mem})
	g.Expect(err).To(MatchError(errExists))
	_, _, err = Open("/member/wal", Mark{}, Options{FS: mem})
	g.Expect(err).To(MatchError(vfs.ErrLocked))

	must(t, w.Append(state(1, 1, 2), entries(1, 3, 1)), w.Append(nil, entries(4, 5, 1)), w.Sync(), w.Sync())
	g.Expect(m.Fsync.Snapshot().Count).To(BeEquivalentTo(1), "one sync for two batches, none when nothing is new")
	g.Expect(m.Write.Snapshot().Count).To(BeEquivalentTo(2))
	g.Expect(m.WrittenBytes.Load()).To(BeNumerically(">", 100))
	must(t, w.Close(), w.Close())
	g.Expect(w.Append(nil, entries(6, 6, 1))).To(MatchError(errClosed))
	g.Expect(names(t, mem, "/member")).To(Equal([]string{"wal"}))
	g.Expect(names(t, mem, "/member/wal")).To(Equal([]string{SyncedFile, "0000000000000000-0000000000000000.wal"}), "a clean stop removes the spare")

	w, c, err := Open("/member/wal", Mark{}, Options{FS: mem})
	must(t, err)
	g.Expect(string(c.Metadata)).To(Equal("metadata"))
	g.Expect(summary(c)).To(Equal("{1 1 2} 1/1 2/1 3/1 4/1 5/1"))
	must(t, w.Append(state(2, 1, 5), entries(6, 6, 2)), w.Sync(), w.Close())
	g.Expect(summary(read(t, mem, Mark{}))).To(Equal("{2 1 5} 1/1 2/1 3/1 4/1 5/1 6/2"))
}

// TestOverwrite: an entry drops those that stood at its index and after.
func TestOverwrite(t *testing.T) {
	g := NewWithT(t)
	mem := vfstest.NewMem()
	w := create(t, mem, Options{})
	must(t, w.Append(state(1, 1, 2), entries(1, 6, 1)), w.Append(state(2, 1, 3), entries(3, 4, 2)), w.Sync())
	g.Expect(summary(read(t, mem, Mark{}))).To(Equal("{2 1 3} 1/1 2/1 3/2 4/2"))
	must(t, w.AppendSnapshot(mark(3, 2)))
	g.Expect(summary(read(t, mem, mark(3, 2)))).To(Equal("{2 1 3} 4/2"))
	must(t, w.Append(state(3, 1, 3), entries(4, 5, 3)), w.Sync(), w.Close())
	g.Expect(summary(read(t, mem, mark(3, 2)))).To(Equal("{3 1 3} 4/3 5/3"))
	g.Expect(summary(read(t, mem, Mark{}))).To(Equal("{3 1 3} 1/1 2/1 3/2 4/3 5/3"))
}

// TestOverwriteBeforeMark: entries after the mark are void when the log was cut before it since.
func TestOverwriteBeforeMark(t *testing.T) {
	g := NewWithT(t)
	mem := vfstest.NewMem()
	w := create(t, mem, Options{})
	must(t, w.Append(state(1, 1, 1), entries(1, 6, 1)), w.Append(state(2, 1, 3), entries(2, 3, 2)), w.AppendSnapshot(mark(3, 2)), w.Close())
	g.Expect(summary(read(t, mem, mark(3, 2)))).To(Equal("{2 1 3}"))
}

// TestSnapshotFromLeader: raft drops the log when it takes a snapshot that the log does not lead to.
func TestSnapshotFromLeader(t *testing.T) {
	g := NewWithT(t)
	mem := vfstest.NewMem()
	w := create(t, mem, Options{})
	must(t, w.Append(state(1, 1, 2), entries(1, 6, 1)), w.AppendSnapshot(mark(4, 3)))
	g.Expect(Marks("/member/wal", Options{FS: mem})).To(HaveLen(1), "etcd#11888: killed before the hard state that commits it")
	g.Expect(summary(read(t, mem, Mark{}))).To(Equal("{1 1 2} 1/1 2/1 3/1 4/1 5/1 6/1"))

	must(t, w.Append(state(3, 1, 4), nil), w.Sync())
	g.Expect(Marks("/member/wal", Options{FS: mem})).To(HaveLen(2))
	g.Expect(summary(read(t, mem, mark(4, 3)))).To(Equal("{3 1 4}"), "entries 5 and 6 went with the old log")
	_, err := Read("/member/wal", Mark{}, Options{FS: mem})
	g.Expect(err).To(MatchError(ContainSubstring("replaced the raft log")))

	must(t, w.AppendSnapshot(mark(100, 3)), w.Append(state(3, 1, 100), entries(101, 102, 3)), w.Sync(), w.Close())
	g.Expect(summary(read(t, mem, mark(100, 3)))).To(Equal("{3 1 100} 101/3 102/3"))
	w, c, err := Open("/member/wal", mark(100, 3), Options{FS: mem})
	must(t, err)
	g.Expect(c.Entries).To(HaveLen(2))
	must(t, w.Append(nil, entries(103, 103, 3)), w.Close())
}

func TestMarks(t *testing.T) {
	g := NewWithT(t)
	mem := vfstest.NewMem()
	w := create(t, mem, Options{SegmentBytes: 300})
	g.Expect(w.AppendSnapshot(Mark{Index: 3, Term: 1})).To(MatchError(errNoConfState))
	for i := uint64(1); i <= 20; i++ {
		must(t, w.Append(state(1, 1, i), entries(i, i, 1)), w.Sync())
		if i%5 == 0 {
			must(t, w.AppendSnapshot(mark(i, 1)))
		}
	}
	must(t, w.AppendSnapshot(mark(21, 1)), w.Close())
	marks, err := Marks("/member/wal", Options{FS: mem})
	must(t, err)
	var indexes []uint64
	for _, m := range marks {
		indexes = append(indexes, m.Index)
		c := read(t, mem, m)
		g.Expect(c.Entries).To(HaveLen(int(20 - m.Index)))
	}
	g.Expect(indexes).To(Equal([]uint64{0, 5, 10, 15, 20}), "21 is not committed")
	_, err = Read("/member/wal", mark(7, 1), Options{FS: mem})
	g.Expect(err).To(MatchError(ErrMarkNotFound))
	_, err = Read("/member/wal", mark(21, 1), Options{FS: mem})
	g.Expect(err).To(MatchError(ErrMarkNotFound))
	_, err = Read("/member/wal", mark(10, 2), Options{FS: mem})
	g.Expect(err).To(MatchError(ContainSubstring("term 1, but the snapshot has term 2")))
	_, err = Marks("/nowhere", Options{FS: mem})
	g.Expect(err).To(HaveOccurred())
	_, err = Read("/nowhere", Mark{}, Options{FS: mem})
	g.Expect(err).To(MatchError(ErrNotFound))
}

// TestAppendRefuses what a later start could not read.
func TestAppendRefuses(t *testing.T) {
	for name, try := range map[string]func(*WAL) error{
		"hole":              func(w *WAL) error { return w.Append(nil, entries(4, 4, 1)) },
		"hole in the batch": func(w *WAL) error { return w.Append(nil, []*raftpb.Entry{entry(3, 1, ""), entry(5, 1, "")}) },
		"no term":           func(w *WAL) error { return w.Append(nil, entries(3, 3, 0)) },
		"term back":         func(w *WAL) error { return w.Append(state(1, 1, 1), nil) },
	} {
		t.Run(name, func(t *testing.T) {
			g := NewWithT(t)
			w := create(t, vfstest.NewMem(), Options{})
			must(t, w.Append(state(2, 1, 1), entries(1, 2, 1)))
			err := try(w)
			g.Expect(err).To(HaveOccurred())
			g.Expect(w.Append(nil, entries(3, 3, 2))).To(Equal(err), "errors are final")
			g.Expect(w.Sync()).To(Equal(err))
			g.Expect(w.AppendSnapshot(mark(1, 1))).To(Equal(err))
			g.Expect(w.Close()).To(MatchError(err))
		})
	}
}

func TestEntriesKeepTheirData(t *testing.T) {
	w := create(t, vfstest.NewMem(), Options{SegmentBytes: 4096})
	var want []*raftpb.Entry
	for i, size := range []int{1, 0, 100, arenaPieceMax, arenaPieceMax + 1, 100, arenaBytes + 1, 100} {
		e := entry(uint64(i+1), 1, strings.Repeat(string(rune('a'+i)), size))
		if size == 0 {
			e.Data = nil
		}
		want = append(want, e)
		must(t, w.Append(nil, want[i:]), w.Sync())
	}
	must(t, w.Close())
	got := read(t, w.options.FS, Mark{}).Entries
	if !slices.EqualFunc(got, want, func(a, b *raftpb.Entry) bool { return proto.Equal(a, b) }) {
		t.Errorf("the %d entries that were read differ from the %d that were written", len(got), len(want))
	}
}

func TestRepeatedSnapshotRecordKeepsLaterEntries(t *testing.T) {
	w := create(t, vfstest.NewMem(), Options{SegmentBytes: 4096})
	must(t, w.AppendSnapshot(mark(3, 2)), w.Append(state(2, 1, 3), entries(4, 5, 2)), w.AppendSnapshot(mark(3, 2)), w.Close())
	NewWithT(t).Expect(summary(read(t, w.options.FS, mark(3, 2)))).To(Equal("{2 1 3} 4/2 5/2"))
}

func TestCommittedSnapshotEndsTheOldLogUnlessItsEntryFollows(t *testing.T) {
	for _, next := range []uint64{4, 5} {
		g, w := NewWithT(t), create(t, vfstest.NewMem(), Options{SegmentBytes: 4096})
		must(t, w.Append(nil, entries(1, 3, 1)), w.AppendSnapshot(mark(4, 2)), w.Append(state(2, 1, 4), nil))
		must(t, w.Append(nil, entries(next, 5, 2)), w.Close())
		if next == 4 {
			g.Expect(summary(read(t, w.options.FS, Mark{}))).To(Equal("{2 1 4} 1/1 2/1 3/1 4/2 5/2"))
		} else {
			g.Expect(readers["Read"](w.options.FS)).To(MatchError(ContainSubstring("entry 5 follows a snapshot from the leader")))
		}
	}
}

func TestAppendSnapshotRefusesOnlyMarksThatCannotBeRead(t *testing.T) {
	g, w := NewWithT(t), create(t, vfstest.NewMem(), Options{SegmentBytes: 4096})
	g.Expect(w.AppendSnapshot(mark(3, 0))).To(MatchError(errMark))
	must(t, w.AppendSnapshot(Mark{}), w.Close())
	g.Expect(Marks(w.dir, w.options)).To(HaveLen(2))
}

func TestIdleLogDoesNoIO(t *testing.T) {
	disk := newStrictFS(t, vfstest.NewMem())
	w := create(t, disk, Options{SegmentBytes: 4096})
	must(t, w.Append(state(1, 1, 0), nil), w.Sync(), w.SyncBound())
	segment, bound := disk.count("", "*.wal"), disk.count("", SyncedFile)
	must(t, w.Append(nil, nil), w.Append(&raftpb.HardState{}, nil), w.Sync(), w.SyncBound())
	NewWithT(t).Expect(segment.Load() + bound.Load()).To(BeZero())
	must(t, w.Close())
}

func TestEncodeBufferIsBounded(t *testing.T) {
	g, disk, m := NewWithT(t), vfstest.NewFault(vfstest.NewMem()), NewMeter()
	w := create(t, disk, Options{SegmentBytes: 4096, Meter: m})
	half := strings.Repeat("x", writeBytes/2)
	batch := func(first uint64) []*raftpb.Entry {
		return []*raftpb.Entry{entry(first, 1, half), entry(first+1, 1, half), entry(first+2, 1, "")}
	}
	must(t, w.Append(nil, batch(1)))
	g.Expect(m.Write.Snapshot().Count).To(BeEquivalentTo(2), "a large batch is written in pieces")
	g.Expect(cap(w.enc.buf)).To(BeNumerically(">=", writeBytes), "the buffer is reused")
	disk.Add(vfstest.Rule{Op: vfstest.OpWrite, Times: 1, Err: errDisk})
	g.Expect(w.Append(nil, batch(4))).To(MatchError(errDisk))
	g.Expect(w.Close()).To(MatchError(errDisk))

	enc := encoder{buf: make([]byte, 1, 4*writeBytes+1)}
	enc.reset()
	g.Expect(cap(enc.buf)).To(BeZero(), "the buffer of a huge entry is freed")
}
