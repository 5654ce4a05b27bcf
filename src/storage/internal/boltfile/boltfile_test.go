package boltfile

import (
	"bytes"
	"encoding/binary"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"testing"

	"go.etcd.io/bbolt"
)

// TestBoltVersion fails when bbolt changes. Before you update the version here, compare its page and meta formats with this package, and
// check that Tx.Commit still writes whole pages through DB.ops.writeAt, the meta page last and with zero padding. Also check what
// freeSpans assumes about the freelist.
func TestBoltVersion(t *testing.T) {
	const reviewed = "v1.5.1"
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, m := range info.Deps {
			if m.Path == "go.etcd.io/bbolt" && m.Version == reviewed {
				return
			}
		}
	}
	// Test binaries may lack the list of modules.
	mod, err := os.ReadFile("../../go.mod")
	if err != nil {
		t.Skip("neither the binary nor go.mod tells the version of bbolt")
	}
	if !bytes.Contains(mod, []byte("go.etcd.io/bbolt "+reviewed+"\n")) {
		t.Fatalf("this package was written for bbolt %s; review it against the new version", reviewed)
	}
}

var keyBucket = []byte("key")

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func revisionKey(main, sub uint64) []byte {
	return binary.BigEndian.AppendUint64(append(binary.BigEndian.AppendUint64(nil, main), '_'), sub)
}

func verifyFile(t testing.TB, f *os.File) *State {
	t.Helper()
	info, err := f.Stat()
	check(t, err)
	s, err := verifyAll(f, info.Size(), nil)
	check(t, err)
	return s
}

type unsynced struct{ *os.File }

func (unsynced) Sync() error { return nil }

// open opens a database as the backend does. An empty path means a new one.
func open(t testing.TB, path string) *DB {
	t.Helper()
	options := &bbolt.Options{NoSync: true, NoGrowSync: true, NoFreelistSync: true, InitialMmapSize: 256 << 20}
	if path == "" {
		path = filepath.Join(t.TempDir(), "db")
		bolt, err := bbolt.Open(path, 0o600, options)
		check(t, err)
		check(t, bolt.Close())
	}
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	check(t, err)
	s, err := PrepareForWriting(unsynced{f}, verifyFile(t, f))
	check(t, err)
	options.OpenFile = func(string, int, os.FileMode) (*os.File, error) { return f, nil }
	bolt, err := bbolt.Open(path, 0o600, options)
	check(t, err)
	t.Cleanup(func() { _ = bolt.Close() })
	db, err := Attach(bolt, f, s)
	check(t, err)
	return db
}

func update(t testing.TB, db *DB, bucket []byte, change func(*bbolt.Bucket)) {
	t.Helper()
	_, err := db.Update(func(tx *bbolt.Tx) error {
		in, err := tx.CreateBucketIfNotExists(bucket)
		if err == nil {
			change(in)
		}
		return err
	})
	check(t, err)
}

// grow appends about the given bytes to the key bucket, and deletes a third as many random rows as there have ever been.
func grow(t testing.TB, db *DB, r *rand.Rand, last *uint64, bytes int, size func(*rand.Rand) int) {
	random := rand.NewChaCha8([32]byte{byte(*last)})
	update(t, db, keyBucket, func(in *bbolt.Bucket) {
		for bytes > 0 {
			*last++
			key, value := revisionKey(*last, *last%3), make([]byte, size(r))
			if *last%5 == 0 {
				key = append(key, 't')
			}
			_, _ = random.Read(value)
			check(t, in.Put(key, value))
			bytes -= len(value) + 100
		}
		for range *last / 3 {
			main := r.Uint64N(*last + 1)
			check(t, in.Delete(revisionKey(main, main%3)))
		}
	})
}

// begin opens a read transaction until the test ends, and returns its key bucket.
func begin(t testing.TB, db *DB) (*bbolt.Tx, File, Bucket) {
	tx, f, err := db.Begin()
	check(t, err)
	t.Cleanup(func() { _ = tx.Rollback() })
	buckets, err := f.Buckets()
	check(t, err)
	return tx, f, buckets[slices.IndexFunc(buckets, func(b Bucket) bool { return bytes.Equal(b.Name, keyBucket) })]
}

// flip inverts a bit of a file. A second call undoes that.
func flip(t testing.TB, f *os.File, bit int64) {
	var b [1]byte
	_, err := f.ReadAt(b[:], bit/8)
	check(t, err)
	b[0] ^= 1 << (bit % 8)
	_, err = f.WriteAt(b[:], bit/8)
	check(t, err)
}

// randomBit returns a bit of a page in use, often in its header or elements.
func randomBit(r *rand.Rand, s *State) (page uint64, bit int64) {
	for s.sum(page) == 0 {
		page = r.Uint64N(s.high)
	}
	return page, 8*s.offset(page) + r.Int64N([]int64{8 * 64, 8 * s.offset(1)}[r.IntN(2)])
}

// verifyAll runs a Pass that reads no rows.
func verifyAll(f io.ReaderAt, size int64, table io.ReaderAt) (*State, error) {
	p, err := NewPass(f, size, table)
	if err != nil {
		return nil, err
	}
	return p.Finish()
}
