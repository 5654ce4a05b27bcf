package boltfile

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"
	"testing/iotest"

	"go.etcd.io/bbolt"

	"quoin.dev/pkg/damage"
)

// TestAgainstBolt compares every way to read with bbolt's cursor while rows come and go and pages are reused. It also compares the
// checksums that follow the transactions with those of a full pass.
func TestAgainstBolt(t *testing.T) {
	for name, size := range rowSizes {
		t.Run(name, func(t *testing.T) {
			db, r, last := open(t, ""), rand.New(rand.NewPCG(5, 6)), uint64(0)
			for round := range 10 {
				db.bolt.NoFreelistSync = round%3 > 0
				grow(t, db, r, &last, 1<<(3*(round%8)), size) // from an inline bucket to three levels
				tx, f, in := begin(t, db)
				if found := verifyFile(t, db.file); !found.sealed || found.digest != f.digest || !slices.Equal(found.freePages(), f.freePages()) {
					t.Fatalf("round %d: the checksums do not follow the transactions", round)
				}
				c := tx.Bucket(keyBucket).Cursor()
				compareScan(t, f, []Bucket{in}, c, nil, -1)
				parts, err := f.Split(in)
				check(t, err)
				compareScan(t, f, parts, c, nil, -1)
				for range 30 {
					compareScan(t, f, []Bucket{in}, c, revisionKey(r.Uint64N(last+2), 1), 1+r.IntN(300))
					from := r.Uint64N(last + 2)
					compareRange(t, f, in, c, revisionKey(from, 1), revisionKey(from+r.Uint64N(100), 1))
				}
				key, value, err := f.Last(in)
				if wantKey, want := c.Last(); err != nil || !bytes.Equal(key, wantKey) || !bytes.Equal(value, want) {
					t.Fatalf("the last row is %x (%v), want %x", key, err, wantKey)
				}
				compareLookup(t, f.Lookup(Mapped(tx), in), c, r, last)
				check(t, tx.Rollback())
			}
		})
	}
}

// compareScan compares the given number of rows, or all if it is negative.
func compareScan(t *testing.T, f File, parts []Bucket, c *bbolt.Cursor, from []byte, rows int) {
	t.Helper()
	wantKey, want := c.Seek(from)
	for _, in := range parts {
		check(t, f.Scan(in, from, func(key, value []byte) bool {
			if rows == 0 || value == nil || !bytes.Equal(key, wantKey) || !bytes.Equal(value, want) {
				t.Fatalf("from %x, %d rows to go: row %x of %d bytes, want %x of %d", from, rows, key, len(value), wantKey, len(want))
			}
			wantKey, want = c.Next()
			rows--
			return rows != 0
		}))
	}
	if rows != 0 && wantKey != nil {
		t.Fatalf("from %x: the scan ended before row %x", from, wantKey)
	}
}

func compareRange(t *testing.T, f File, in Bucket, c *bbolt.Cursor, from, to []byte) {
	t.Helper()
	var got, want []string
	for key, _ := c.Seek(from); key != nil && bytes.Compare(key, to) < 0; key, _ = c.Next() {
		want = append(want, string(key))
	}
	check(t, f.ScanRange(in, from, to, func(key, _ []byte) bool {
		got = append(got, string(key))
		return true
	}))
	if !slices.Equal(got, want) {
		t.Fatalf("from %x to %x: rows %x, want %x", from, to, got, want)
	}
}

func compareLookup(t *testing.T, l Lookup, c *bbolt.Cursor, r *rand.Rand, last uint64) {
	var main uint64
	for range min(20*last, 3000) {
		if main++; r.IntN(2) == 0 {
			main = r.Uint64N(last + 3)
		}
		sub := main%3 + r.Uint64N(5)/4
		key, value, ok := l.Find(main, sub)
		wantKey, want := c.Seek(revisionKey(main, sub))
		if ok != (l.root != 0 && bytes.HasPrefix(wantKey, revisionKey(main, sub))) || ok && (!bytes.Equal(key, wantKey) || !bytes.Equal(value, want)) {
			t.Fatalf("row %d/%d: found %x (%v), want %x", main, sub, key, ok, wantKey)
		}
	}
}

// TestReadsNeverReturnDamage flips bits under an open transaction.
func TestReadsNeverReturnDamage(t *testing.T) {
	db, r, last := open(t, ""), rand.New(rand.NewPCG(7, 8)), uint64(0)
	for range 3 {
		grow(t, db, r, &last, 30_000, func(r *rand.Rand) int { return r.IntN(200) + 9000*(r.IntN(40)/39) })
	}
	tx, f, in := begin(t, db)
	rows := map[string]string{}
	check(t, tx.Bucket(keyBucket).ForEach(func(k, v []byte) error {
		rows[string(k)] = string(v)
		return nil
	}))
	for range 1000 {
		id, bit := randomBit(r, f.State)
		flip(t, db.file, bit)
		expect := func(what string, err error) {
			if found := damage.As(err); found == nil || found.Page != id || !errors.Is(err, ErrCorrupt) {
				t.Fatalf("%s with bit %d of page %d flipped: %v", what, bit, id, err)
			}
		}
		right := func(key, value []byte) bool {
			if want, ok := rows[string(key)]; !ok || want != string(value) {
				t.Fatalf("bit %d of page %d: got a wrong row %x", bit, id, key)
			}
			return true
		}
		_, err := f.Buckets()
		expect("scan", errors.Join(err, f.Scan(in, nil, right)))
		_, err = io.Copy(io.Discard, io.NewSectionReader(f, 0, f.Size()))
		expect("copy", err)
		if key, value, err := f.Last(in); err != nil {
			expect("last row", err)
		} else {
			right(key, value)
		}
		l := f.Lookup(Mapped(tx), in)
		for main := range last + 1 {
			if key, value, ok := l.Find(main, main%3); ok && right(key, value) && !bytes.HasPrefix(key, revisionKey(main, main%3)) {
				t.Fatalf("bit %d of page %d: got row %x for revision %d", bit, id, key, main)
			}
		}
		flip(t, db.file, bit)
	}
}

func TestTruncationIsNoCrash(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows cannot truncate a mapped file")
	}
	db, last := open(t, ""), uint64(0)
	grow(t, db, rand.New(rand.NewPCG(1, 2)), &last, 100_000, rowSizes["small"])
	tx, f, in := begin(t, db)
	l := f.Lookup(Mapped(tx), in)
	check(t, db.file.Truncate(0))
	if _, _, ok := l.Find(5, 2); ok {
		t.Error("found a row in an empty file")
	}
	_, _, seekErr := f.Seek(in, nil)
	_, _, beginErr := db.Begin()
	_, updateErr := db.Update(func(*bbolt.Tx) error { return nil })
	for _, err := range []error{seekErr, beginErr, updateErr} {
		if damage.As(err) == nil {
			t.Errorf("got %v, want damage", err)
		}
	}
}

func TestCopyIsSealed(t *testing.T) {
	db, r, last := open(t, ""), rand.New(rand.NewPCG(1, 2)), uint64(0)
	for range 3 {
		grow(t, db, r, &last, 20_000, rowSizes["small"])
	}
	_, f, _ := begin(t, db)
	grow(t, db, r, &last, 20_000, rowSizes["small"]) // into pages that are free in f
	image := make([]byte, f.Size())
	_, err := f.ReadAt(image, 0)
	check(t, err)
	if s, err := verifyAll(bytes.NewReader(image), f.Size(), nil); err != nil || !s.sealed || s.digest != f.digest || s.txid != f.txid {
		t.Fatalf("the copy is not the same transaction: %v", err)
	}
	check(t, iotest.TestReader(io.NewSectionReader(f, 0, 3*f.offset(1)), image[:3*f.offset(1)]))
}
