package wal

import (
	"errors"
	"testing"

	"quoin.dev/pkg/vfs"
	"quoin.dev/pkg/vfs/vfstest"
)

func TestPreviewIsUsedOnlyIfTheLogIsUnchanged(t *testing.T) {
	for name, change := range map[string]func(*WAL) error{
		"none":        func(*WAL) error { return nil },
		"append":      func(w *WAL) error { return w.Append(state(2, 2, 3), nil) },
		"new segment": func(w *WAL) error { _, err := w.Cut(); return err },
	} {
		o := Options{FS: vfs.NoSync(vfstest.NewMem()), SegmentBytes: 4096} // without a SyncedFile, which would tell
		w := create(t, o.FS, o)
		must(t, w.Append(state(1, 1, 3), entries(1, 5, 1)), w.AppendSnapshot(mark(3, 1)), w.AppendSnapshot(mark(4, 1)))
		p, err := ReadPreview(w.dir, mark(3, 1), o)
		must(t, err, change(w), w.Close())
		w, c, err := p.Open(o)
		must(t, err)
		if (c == p.Contents) != (name == "none") || summary(c) != summary(read(t, o.FS, mark(3, 1))) || len(p.Marks) != 2 {
			t.Errorf("%s: opened %s after a preview of %s with the marks %v", name, summary(c), summary(p.Contents), p.Marks)
		}
		must(t, w.Append(nil, entries(6, 6, 2)), w.Close())
		if c := read(t, o.FS, Mark{}); len(c.Entries) != 6 {
			t.Errorf("%s: continued as %s", name, summary(c))
		}
	}
}

func TestPurgeOlderKeepsWhatWasRead(t *testing.T) {
	mem := vfstest.NewMem()
	o := Options{FS: mem, SegmentBytes: 4096}
	w := create(t, mem, o)
	for index := uint64(1); index <= 4; index++ { // a segment for each entry
		must(t, w.Append(state(1, 1, index), entries(index, index, 1)), w.AppendSnapshot(mark(index, 1)))
		_, err := w.Cut()
		must(t, err)
	}
	p, err := ReadPreview(w.dir, mark(3, 1), o)
	must(t, err)
	if removed, err := p.PurgeOlder(o); !errors.Is(err, vfs.ErrLocked) || len(removed) > 0 {
		t.Errorf("removed %v from an open log: %v", removed, err)
	}
	must(t, w.Close())
	if removed, err := p.PurgeOlder(o); err != nil || len(removed) != 2 {
		t.Errorf("removed %v: %v", removed, err)
	}
	if got := summary(read(t, mem, mark(3, 1))); got != summary(p.Contents) {
		t.Errorf("got %s, want %s", got, summary(p.Contents))
	}
}

func TestPurgeOlderSyncsTheMarkAndReportsEachFailure(t *testing.T) {
	mem := vfstest.NewMem()
	must(t, filled(t, mem, 20).Close())
	p, err := ReadPreview("/member/wal", mark(12, 1), Options{FS: mem})
	must(t, err)
	purge := func(fsys vfs.FS) error {
		_, err := p.PurgeOlder(Options{FS: fsys})
		return err
	}
	for _, op := range []vfstest.Op{vfstest.OpReadDir, vfstest.OpLock, vfstest.OpRemove, vfstest.OpClose} {
		expectEachFailure(t, mem, op, "", purge)
	}
	if syncs := expectEachFailure(t, mem, vfstest.OpSync, "", purge); syncs != len(p.files) {
		t.Errorf("synced %d of the %d segments that were read", syncs, len(p.files))
	}
}

func TestPreviewWorksWithZeroOptions(t *testing.T) {
	dir := t.TempDir()
	writeFile(t, vfs.OS(), segmentPath(dir, 0, 0), logStart(t).buf)
	p, err := ReadPreview(dir, Mark{}, Options{})
	must(t, err)
	if removed, err := p.PurgeOlder(Options{}); err != nil || len(removed) > 0 {
		t.Errorf("removed %v: %v", removed, err)
	}
}
