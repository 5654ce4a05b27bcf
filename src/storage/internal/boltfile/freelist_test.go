package boltfile

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"go.etcd.io/bbolt"
)

// checkWithBolt has bbolt check that each page is either in use or free. It returns a checksum of the rows.
func checkWithBolt(t *testing.T, path string) uint32 {
	t.Helper()
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{ReadOnly: true})
	check(t, err)
	defer db.Close()
	sum := crc32.NewIEEE()
	check(t, db.View(func(tx *bbolt.Tx) (err error) {
		for e := range tx.Check() {
			err = e
		}
		return errors.Join(err, tx.Bucket(keyBucket).ForEach(func(k, v []byte) error {
			_, err := fmt.Fprintf(sum, "%s%s", k, v)
			return err
		}))
	}))
	return sum.Sum32()
}

// fragmentedFile returns a file with small pages, random holes, no freelist, and extra free pages at the end.
func fragmentedFile(t *testing.T, rng *rand.Rand, rows int64, extra uint64) (*os.File, *State) {
	path := filepath.Join(t.TempDir(), "db")
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{PageSize: minPageBytes, NoFreelistSync: true, NoSync: true, NoGrowSync: true})
	check(t, err)
	for round := range 1 + rng.IntN(3) {
		check(t, db.Update(func(tx *bbolt.Tx) error {
			in, err := tx.CreateBucketIfNotExists(keyBucket)
			for rev := int64(1); rev <= rows && err == nil; rev++ {
				if round == 0 || rev%8 == 0 {
					err = in.Put(revisionKey(uint64(rev), 0), bytes.Repeat([]byte{byte(rev)}, rng.IntN(1000)))
				}
			}
			return err
		}))
	}
	check(t, db.Close())
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	check(t, err)
	t.Cleanup(func() { _ = f.Close() })
	m, err := findMeta(f, 2*minPageBytes)
	check(t, err)
	m.high += extra
	_, err = f.WriteAt(m.encode(), int64(m.txid%2)*minPageBytes)
	check(t, errors.Join(err, f.Truncate(int64(m.high)*minPageBytes)))
	return f, verifyFile(t, f)
}

func TestPrepareForWritingStoresFreelist(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for _, extra := range []uint64{0, 0, 0, 0, 500, freelistLongCount + 1000} {
		f, before := fragmentedFile(t, rng, 8000, extra)
		want := checkWithBolt(t, f.Name())
		for range 2 { // the second time the list is there already
			check(t, open(t, f.Name()).bolt.Close())
			if m := verifyFile(t, f); !m.sealed || m.freelist == noFreelist || m.txid != before.txid+1 || checkWithBolt(t, f.Name()) != want {
				t.Fatalf("no freelist or other rows: %+v after %+v", m.meta, before.meta)
			}
		}
		db := open(t, f.Name())
		update(t, db, []byte("lease"), func(in *bbolt.Bucket) {
			for i := range 500 {
				check(t, in.Put(fmt.Append(nil, i), make([]byte, 400)))
			}
		})
		check(t, db.bolt.Close())
		if checkWithBolt(t, f.Name()) != want {
			t.Fatal("a transaction has overwritten pages in use")
		}
	}
}

// A failingFile fails one write or sync. Part of a failed write arrives.
type failingFile struct {
	*os.File
	failAt int
	calls  string
}

func (f *failingFile) WriteAt(p []byte, at int64) (int, error) {
	if f.calls += "w"; len(f.calls) == f.failAt {
		n, _ := f.File.WriteAt(p[:len(p)*3/4], at)
		return n, errors.New("disk full")
	}
	return f.File.WriteAt(p, at)
}

func (f *failingFile) Sync() error {
	if f.calls += "s"; len(f.calls) == f.failAt {
		return errors.New("disk broken")
	}
	return nil
}

func TestStoreFreelistFails(t *testing.T) {
	const calls = "wsws"
	rng := rand.New(rand.NewPCG(3, 4))
	for i := range 3 * len(calls) {
		file, c := fragmentedFile(t, rng, 2000, 0)
		want, f := checkWithBolt(t, file.Name()), &failingFile{File: file, failAt: 1 + i%len(calls)}
		if _, err := storeFreelist(f, c); (err == nil) != (f.failAt == 1) || f.calls != calls[:f.failAt] {
			t.Fatalf("call %d of %q failed: %v", f.failAt, f.calls, err)
		}
		check(t, open(t, file.Name()).bolt.Close())
		if checkWithBolt(t, file.Name()) != want {
			t.Fatalf("call %d failed, and the rows have changed", f.failAt)
		}
	}
}
