package backend

import (
	"bytes"
	"path/filepath"
	"testing"
	"time"
)

// Removing a small part of many large pages writes all that is left of them anew. The map has to grow for that as well as
// for new rows, and it can not while the flusher itself holds on to the old one.
func TestMapGrowsForDeletions(t *testing.T) {
	// It is closed only if all went well: closing waits for the flusher.
	b, err := Open(Options{Path: filepath.Join(t.TempDir(), "db"), MmapBytes: 64 << 20, BatchInterval: time.Millisecond})
	check(t, err)
	const rows = 6 // so large that the first step of deletions outgrows the map
	for i := int64(1); i <= rows; i++ {
		b.PutRevision(Revision{Main: i}, false, bytes.Repeat([]byte("v"), 9<<20))
	}
	b.Commit(Applied{Index: 1, Term: 1})
	check(t, b.Flush())
	var keys [][]byte
	for i := int64(1); i <= rows; i += 2 {
		keys = append(keys, AppendRevisionKey(nil, Revision{Main: i}, false))
	}
	b.DeleteLater(Key, keys...)
	flushed := make(chan error, 1)
	go func() { flushed <- b.FlushLater() }()
	select {
	case err := <-flushed:
		check(t, err)
	case <-time.After(time.Minute):
		t.Fatal("the flusher waits for itself")
	}
	v := b.View()
	if n := len(viewRows(v, Key, nil, nil)); n != rows/2 {
		t.Errorf("%d rows are left", n)
	}
	v.Close()
	if b.Size() <= 64<<20 {
		t.Errorf("the file has %d bytes: the map did not have to grow", b.Size())
	}
	check(t, b.Close())
}

// bbolt holds every page that a transaction rewrites in memory, and a deletion rewrites the other rows of its page.
func TestDeletionsAreSpreadOverTransactions(t *testing.T) {
	path := filepath.Join(t.TempDir(), "db")
	b, err := Open(Options{Path: path, PendingBytes: 1 << 20, BatchInterval: time.Hour})
	check(t, err)
	const rows = 100
	var keys [][]byte
	for i := int64(1); i <= rows; i++ {
		if b.PutRevision(Revision{Main: i}, false, bytes.Repeat([]byte("v"), 200<<10)); i%2 == 1 {
			keys = append(keys, AppendRevisionKey(nil, Revision{Main: i}, false))
		}
	}
	b.Commit(Applied{Index: 1, Term: 1})
	check(t, b.Flush())
	before := b.o.Meter.Commit.Snapshot().Count
	b.DeleteLater(Key, keys[:rows/4]...)
	check(t, b.FlushLater())
	if n := b.o.Meter.Commit.Snapshot().Count - before; n < 4 || n > 10 {
		t.Errorf("5 MiB were rewritten in %d transactions", n)
	}
	b.DeleteLater(Key, keys[rows/4:]...)
	b.PutLater(Meta, []byte("finished"), []byte("yes"))
	check(t, b.Close())

	b, err = Open(Options{Path: path})
	check(t, err)
	defer b.Close()
	v := b.View()
	defer v.Close()
	if left, marks := viewRows(v, Key, nil, nil), viewRows(v, Meta, []byte("finished"), []byte("g")); len(left) != rows/2 || len(marks) != 1 {
		t.Errorf("%d rows are left, and the last write is there %d times", len(left), len(marks))
	}
}
