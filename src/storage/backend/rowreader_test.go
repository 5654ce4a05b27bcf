package backend

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"os"
	"testing"
)

// TestRowReaderAgainstCursor compares one rowReader with bbolt's cursor while rows come and go and pages are reused.
func TestRowReaderAgainstCursor(t *testing.T) {
	for name, size := range rowSizes {
		t.Run(name, func(t *testing.T) {
			b := open(t, Options{NoSync: true})
			r := rand.New(rand.NewPCG(5, 6))
			random := rand.NewChaCha8([32]byte{})
			var reader rowReader
			var last int64
			anyKey := func() []byte { return AppendRevisionKey(nil, Revision{Main: r.Int64N(last + 2)}, false) }
			for round := range 8 {
				for room := 1 << (3 * round); room > 0; { // from an inline bucket to three levels
					value := make([]byte, size(r))
					_, _ = random.Read(value)
					last++
					b.PutRevision(Revision{Main: last}, r.IntN(5) == 0, value)
					room -= len(value) + 100
				}
				b.Commit(Applied{})
				for range last / 3 {
					b.DeleteLater(Key, anyKey())
				}
				check(t, b.Flush())
				compareScan(t, b, &reader, nil, int(last)+1)
				for range 30 {
					compareScan(t, b, &reader, anyKey(), 1+r.IntN(300))
				}
			}
		})
	}
}

func compareScan(t *testing.T, b *Backend, reader *rowReader, afterKey []byte, rows int) {
	t.Helper()
	v := b.View()
	defer v.Close()
	c := v.tx.buckets[Key].Cursor()
	wantKey, want := c.Seek(afterKey)
	if bytes.Equal(wantKey, afterKey) {
		wantKey, want = c.Next()
	}
	check(t, reader.scan(v.tx.file, v.tx.buckets[Key], afterKey, func(key, value []byte) bool {
		if rows == 0 || value == nil || !bytes.Equal(key, wantKey) || !bytes.Equal(value, want) {
			t.Fatalf("after %x, %d rows to go: row %x of %d bytes, want %x of %d", afterKey, rows, key, len(value), wantKey, len(want))
		}
		wantKey, want = c.Next()
		rows--
		return rows > 0
	}))
	if rows > 0 && wantKey != nil {
		t.Fatalf("after %x: the scan ended before row %x", afterKey, wantKey)
	}
}

func TestRowReaderReportsDamage(t *testing.T) {
	b := open(t, Options{NoSync: true})
	putRows(b, 1, 500)
	check(t, b.Flush())
	v := b.View()
	defer v.Close()
	file := bytes.Clone(mappedPages(v.tx.tx))
	var reader rowReader
	scan := func(file []byte) error {
		return reader.scan(bytes.NewReader(file), v.tx.buckets[Key], nil, func(_, _ []byte) bool { return true })
	}
	if scan(file[:len(file)/2]) == nil {
		t.Error("a failed read was not reported")
	}
	r, found := rand.New(rand.NewPCG(7, 8)), 0
	for range 2000 {
		at, flip := r.IntN(len(file)/os.Getpagesize())*os.Getpagesize()+r.IntN(64), byte(1+r.IntN(255))
		file[at] ^= flip
		if err := scan(file); errors.Is(err, ErrCorrupt) {
			found++
		} else {
			check(t, err)
		}
		file[at] ^= flip
	}
	if found == 0 {
		t.Error("no damage was reported")
	}
}
