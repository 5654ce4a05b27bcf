package wal

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	. "github.com/onsi/gomega"

	"go.etcd.io/raft/v3/raftpb"
	"quoin.dev/pkg/damage"
	"quoin.dev/pkg/vfs"
	"quoin.dev/pkg/vfs/vfstest"
)

const (
	syncedPath     = "/member/wal/" + SyncedFile
	zerosEntries   = 24
	zerosSegmented = 16 << 10
)

// zerosLog returns an open log of two segments in which every value contains a sector of zeros.
func zerosLog(t *testing.T) (mem *vfstest.Mem, w *WAL, segments []segment) {
	t.Helper()
	mem = vfstest.NewMem()
	w = create(t, mem, Options{SegmentBytes: zerosSegmented})
	t.Cleanup(func() { _ = w.Close() })
	for i := uint64(1); i <= zerosEntries; i++ {
		must(t, w.Append(state(1, 1, i-1), []*raftpb.Entry{entry(i, 1, zerosValue)}), w.Sync())
	}
	segments, err := listSegments("/member/wal", mem)
	must(t, err)
	NewWithT(t).Expect(segments).To(HaveLen(2))
	return mem, w, segments
}

var zerosValue = "first" + string(make([]byte, 2*sectorBytes)) + "last"

func truncate(t *testing.T, fsys vfs.FS, path string, size int64) {
	t.Helper()
	f, err := fsys.OpenFile(path, os.O_RDWR, 0)
	must(t, err)
	must(t, f.Truncate(size), f.Close())
}

// afterKill returns a copy of all files as the next process sees them.
func afterKill(mem *vfstest.Mem) *vfstest.Mem { return mem.PowerCut(func() bool { return true }) }

// eachDamage calls check with copies of a log, each damaged in one way that leaves the same bytes as a power cut could.
func eachDamage(t *testing.T, mem *vfstest.Mem, path string, end int64, check func(name string, damaged *vfstest.Mem)) {
	t.Helper()
	original, err := vfs.ReadFile(mem, path)
	must(t, err)
	try := func(name string, harm func(*vfstest.Mem)) {
		after := afterKill(mem)
		harm(after)
		check(name, after)
	}
	for at := int64(0); at < end; at += sectorBytes {
		for _, n := range []int64{sectorBytes, 4096} {
			if !allZero(original[at:min(at+n, end)]) {
				try(fmt.Sprintf("%d zeros at %d", n, at), func(m *vfstest.Mem) { overwrite(t, m, path, at, make([]byte, min(n, end-at))) })
			}
		}
		if i := bytes.Index(original[at:min(at+sectorBytes, end)], []byte("first")); i >= 0 {
			try(fmt.Sprint("flip after ", at), func(m *vfstest.Mem) { overwrite(t, m, path, at+int64(i), []byte("g")) })
		}
		try(fmt.Sprint("truncated to ", at), func(m *vfstest.Mem) { truncate(t, m, path, at) })
	}
	try("deleted", func(m *vfstest.Mem) { must(t, m.Remove(path)) })
}

// TestSyncedRecordsAreNeverTorn: every reader reports damage to the newest segment, and Open changes nothing.
func TestSyncedRecordsAreNeverTorn(t *testing.T) {
	mem, w, segments := zerosLog(t)
	eachDamage(t, mem, segments[1].path, w.offset, func(name string, after *vfstest.Mem) {
		o, before := Options{FS: after, SegmentBytes: zerosSegmented}, content(t, after)
		_, readErr := Read("/member/wal", Mark{}, o)
		_, marksErr := Marks("/member/wal", o)
		_, recordsErr := Records("/member/wal", o, func(Record) error { return nil })
		_, _, openErr := Open("/member/wal", Mark{}, o)
		for _, err := range []error{readErr, marksErr, recordsErr, openErr} {
			d := damage.As(err)
			if d == nil || d.Kind != damage.WAL || !strings.HasPrefix(segments[1].path, d.Path) {
				t.Fatalf("%s: %v", name, err)
			}
			if released, ok := errors.AsType[*DamageError](err); ok == errors.Is(err, ErrMissingSegment) || ok && released.Offset != d.Offset {
				t.Fatalf("%s: %v does not match the released errors", name, err)
			}
		}
		NewWithT(t).Expect(content(t, after)).To(Equal(before), name)
	})
}

// TestSyncBound: the position survives a power cut that keeps nothing unsynced.
func TestSyncBound(t *testing.T) {
	mem, w, segments := zerosLog(t)
	must(t, w.SyncBound())
	after := mem.PowerCut(nil)
	truncate(t, after, segments[1].path, w.offset-100)
	_, err := Read("/member/wal", Mark{}, Options{FS: after})
	NewWithT(t).Expect(err).To(MatchError(ContainSubstring("was synced up to byte")))
}

// TestSyncedFileNeverCondemns: a damaged, unreadable or foreign SyncedFile is ignored.
func TestSyncedFileNeverCondemns(t *testing.T) {
	g := NewWithT(t)
	mem, w, _ := zerosLog(t)
	original, err := vfs.ReadFile(mem, syncedPath)
	must(t, err)
	for bit := range 8 * len(original) {
		flipped := slices.Clone(original)
		flipped[bit/8] ^= 1 << (bit % 8)
		overwrite(t, mem, syncedPath, 0, flipped)
		g.Expect(read(t, mem, Mark{}).Entries).To(HaveLen(zerosEntries))
	}
	w.bound.log++
	w.bound.write(9, 9)
	g.Expect(read(t, mem, Mark{}).Entries).To(HaveLen(zerosEntries))

	faulty := vfstest.NewFault(afterKill(mem), vfstest.Rule{Name: SyncedFile, Err: syscall.EIO})
	again, _, err := Open("/member/wal", Mark{}, Options{FS: faulty, SegmentBytes: zerosSegmented})
	must(t, err)
	must(t, again.Append(nil, entries(zerosEntries+1, zerosEntries+1, 1)), again.Sync(), again.SyncBound(), again.Close())
}

// TestCreateRemovesSyncedFile: a new log has the same metadata if the member keeps its ID.
func TestCreateRemovesSyncedFile(t *testing.T) {
	mem, w, segments := zerosLog(t)
	must(t, w.Close(), mem.Remove(segments[0].path), mem.Remove(segments[1].path))
	must(t, create(t, mem, Options{SegmentBytes: zerosSegmented}).Close())
}

// TestNoSyncClaimsNothing: without fsync, a power cut may lose any record.
func TestNoSyncClaimsNothing(t *testing.T) {
	mem := vfstest.NewMem()
	w := create(t, vfs.NoSync(mem), Options{SegmentBytes: 4096})
	must(t, w.Append(nil, entries(1, 3, 1)), w.Sync(), w.Close())
	NewWithT(t).Expect(readSynced("/member/wal", mem)).To(BeZero())
}

func TestErrorsAboutDamage(t *testing.T) {
	g := NewWithT(t)
	mem, _, segments := zerosLog(t)
	try := func(from Mark, rules ...vfstest.Rule) error {
		_, err := Read("/member/wal", from, Options{FS: vfstest.NewFault(mem, rules...)})
		return err
	}
	isDamage := WithTransform(damage.As, HaveField("Kind", damage.WAL))
	g.Expect(try(Mark{}, vfstest.Rule{Op: vfstest.OpRead, Name: "*.wal", Err: syscall.EIO})).To(And(isDamage, MatchError(syscall.EIO)))
	g.Expect(try(Mark{}, vfstest.Rule{Op: vfstest.OpOpen, Name: "*.wal", Err: syscall.EIO})).To(isDamage)
	g.Expect(damage.As(try(Mark{}, vfstest.Rule{Op: vfstest.OpOpen, Name: "*.wal", Err: syscall.EMFILE}))).To(BeNil())
	g.Expect(try(mark(3, 1))).To(And(isDamage, MatchError(ErrMarkNotFound)))
	must(t, mem.Remove(segments[0].path))
	g.Expect(try(Mark{})).To(And(isDamage, MatchError(ErrMissingSegment)))
}

// writeSynced replaces SyncedFile. created is the creation time for its stamp, or nil for none.
func writeSynced(t *testing.T, fsys vfs.FS, dir string, p position, created []byte) {
	t.Helper()
	f, err := vfs.Create(fsys, filepath.Join(dir, SyncedFile), filePerm)
	must(t, err)
	(&syncedFile{file: f, log: p.log, created: created}).write(p.seq, p.offset)
	must(t, f.Close())
}

func TestDamageBeforeTheSyncedPositionKeepsItsReason(t *testing.T) {
	segment, _ := tornAfterStart(t)
	mem := logOf(t, segment)
	writeSynced(t, mem, "/member/wal", position{0, 2000, logID([]byte("metadata"))}, nil)
	NewWithT(t).Expect(reopen(mem)).To(MatchError(MatchRegexp("checksum mismatch.*, although the segment was synced up to byte 2000")))
}

func TestOpenWarnsIfItCannotWriteSyncedFile(t *testing.T) {
	logger, logs := observed()
	disk := vfstest.NewFault(vfstest.NewMem(), vfstest.Rule{Op: vfstest.OpOpen, Name: SyncedFile, Err: syscall.ENOSPC})
	must(t, create(t, disk, Options{SegmentBytes: 4096, Logger: logger}).Close())
	NewWithT(t).Expect(logs.All()).To(HaveExactElements(HaveField("Message", HavePrefix("cannot record how far the WAL is synced"))))
}

func TestNoStampWithoutACreationTime(t *testing.T) {
	mem, dir := vfstest.NewMem(), t.TempDir() // the operating system knows no file in it
	w, err := Create(dir, nil, Options{FS: mem, SegmentBytes: 4096})
	must(t, err)
	defer w.Close()
	NewWithT(t).Expect(vfs.ReadFile(mem, filepath.Join(dir, SyncedFile))).To(HaveLen(syncedBytes))
}
