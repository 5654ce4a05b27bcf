package wal

import (
	"errors"
	"fmt"
	"io"
	"os"
	"sync/atomic"
	"testing"

	. "github.com/onsi/gomega"

	"quoin.dev/pkg/damage"
	"quoin.dev/pkg/vfs"
	"quoin.dev/pkg/vfs/vfstest"
)

// usage exercises a log in every way, and checks each result that comes without an error. It records the last entry that was acknowledged.
type usage struct {
	g            *WithT
	o            Options
	acknowledged uint64
}

const usageDir = "/member/wal"

// run repairs a log whose first five entries are intact, and continues it.
func (l *usage) run() (err error) {
	preview, err := ReadPreview(usageDir, Mark{}, l.o)
	if err != nil {
		return err
	}
	w, c, err := preview.Open(l.o)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, w.Close()) }()
	l.g.Expect(c.Entries).To(HaveLen(5))
	reader, err := w.NewReader(1)
	if err != nil {
		return err
	}
	defer reader.Close()
	if err := l.read(reader, 1); err != nil {
		return err
	}
	for _, step := range []func(*WAL) error{l.append, l.cut, l.append} {
		if err := step(w); err != nil {
			return err
		}
	}
	if err := l.read(reader, 6); err != nil {
		return err
	}
	return l.shorten(w)
}

func (l *usage) append(w *WAL) error {
	next := l.acknowledged + 1
	err := w.Append(state(1, 1, next), entries(next, next, 1))
	if err == nil {
		err = w.Sync()
	}
	if err == nil {
		l.acknowledged = next
	}
	return err
}

func (l *usage) cut(w *WAL) error {
	first, err := w.Cut()
	if err == nil {
		l.g.Expect(first).To(Equal(l.acknowledged + 1))
	}
	return err
}

// read checks that the reader returns all acknowledged entries from an index on.
func (l *usage) read(r *Reader, from uint64) error {
	for index := from; index <= l.acknowledged; index++ {
		e, err := r.Next()
		l.g.Expect(err).NotTo(Or(Equal(io.EOF), Equal(ErrGone)), "a failure must not pass for the end of the log")
		if err != nil {
			return err
		}
		l.g.Expect(e.GetData()).To(Equal(entries(index, index, 1)[0].GetData()))
	}
	return nil
}

// shorten scrubs the log, and deletes its first segment after a snapshot.
func (l *usage) shorten(w *WAL) error {
	if err := w.Scrub(func(int) error { return nil }); err != nil {
		return err
	}
	if err := w.AppendSnapshot(mark(l.acknowledged, 1)); err != nil {
		return err
	}
	obsolete, err := w.Obsolete(l.acknowledged)
	if err != nil {
		return err
	}
	l.g.Expect(obsolete).To(HaveLen(1))
	removed, _, err := w.PurgeSegments(Retention{Index: l.acknowledged})
	if err == nil {
		l.g.Expect(removed).To(HaveLen(1))
	}
	return err
}

// TestEachOperationFailsOnce fails one file system operation in the use of a log, for each operation in turn. The failure must be reported
// if it affects records. Afterwards no lock remains, and a power cut loses neither an acknowledged entry nor the torn one.
func TestEachOperationFailsOnce(t *testing.T) {
	for _, c := range []struct {
		op       vfstest.Op
		name     string
		reported bool
	}{
		{vfstest.OpWrite, "*.wal*", true},
		{vfstest.OpWrite, "*.tmp", true},
		{vfstest.OpSync, "*.wal*", true},
		{vfstest.OpTruncate, "*.wal*", true},
		{vfstest.OpPreallocate, "*.wal", true},
		{vfstest.OpLock, "*.wal", true},
		{vfstest.OpRename, "", true},
		{vfstest.OpRemove, "", true},
		{vfstest.OpReadDir, "", true},
		{vfstest.OpSyncDir, "", true},
		{"", "", false}, // includes the failures that a fallback absorbs, such as that of an open for direct I/O
	} {
		t.Run(fmt.Sprint(c.op, " ", c.name), func(t *testing.T) {
			for skip := 0; ; skip++ {
				var failed atomic.Bool
				rule := vfstest.Rule{Op: c.op, Name: c.name, Skip: skip, Times: 1, Err: errDisk, Do: func() { failed.Store(true) }}
				err := useWith(t, rule)
				switch {
				case !failed.Load() && (err != nil || skip == 0):
					t.Fatalf("after %d matching operations and no fault, the error is %v", skip, err)
				case !failed.Load():
					return
				case err == nil && c.reported:
					t.Errorf("the failure of operation %d was not reported", skip)
				case err != nil && !errors.Is(err, errDisk) && damage.As(err) == nil:
					t.Errorf("the failure of operation %d was reported as %v", skip, err)
				}
			}
		})
	}
}

// useWith runs a usage with a fault, checks what it leaves on the disk, and returns its error.
func useWith(t *testing.T, fault vfstest.Rule) error {
	g := NewWithT(t)
	mem, path, start, _ := tornLog(t)
	overwrite(t, mem, path, (start+sectorBytes)/sectorBytes*sectorBytes, make([]byte, sectorBytes))
	f, err := mem.OpenFile(path, os.O_RDWR, 0)
	must(t, err, f.Sync(), f.Close())
	torn, err := vfs.ReadFile(mem, path)
	must(t, err)

	l := &usage{g: g, o: Options{FS: vfstest.NewFault(mem, fault), SegmentBytes: 20_000}, acknowledged: 5}
	failure := l.run()

	for _, disk := range []*vfstest.Mem{mem.PowerCut(nil), mem} {
		marks, err := Marks(usageDir, Options{FS: disk})
		must(t, err)
		from := marks[len(marks)-1]
		w, c, err := Open(usageDir, from, Options{FS: disk, SegmentBytes: 20_000})
		must(t, err, w.Close())
		g.Expect(from.Index+uint64(len(c.Entries))).To(BeNumerically(">=", l.acknowledged), "operation %d", fault.Skip)
		g.Expect(vfs.ReadFile(disk, path+brokenSuffix)).To(Equal(torn), "operation %d", fault.Skip)
	}
	return failure
}
