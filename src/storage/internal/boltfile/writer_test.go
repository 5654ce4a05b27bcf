package boltfile

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	. "github.com/onsi/gomega"
	"go.etcd.io/bbolt"

	"quoin.dev/pkg/damage"
)

// sealedFile returns the contents of a file and of its table after some transactions.
func sealedFile(t *testing.T) (data, table []byte, s *State, last uint64) {
	db, r := open(t, ""), rand.New(rand.NewPCG(1, 2))
	tableFile, err := os.Create(filepath.Join(t.TempDir(), "table"))
	check(t, err)
	defer tableFile.Close()
	for range 5 {
		grow(t, db, r, &last, 15_000, func(r *rand.Rand) int { return r.IntN(200) + 9000*(r.IntN(60)/59) })
		check(t, db.File().WriteTable(tableFile, s))
		s = db.File().State
	}
	data, err = os.ReadFile(db.file.Name())
	check(t, err)
	table, err = os.ReadFile(tableFile.Name())
	check(t, err)
	return data[:s.Size()], table, s, last
}

func verifyBytes(data, table []byte) (*State, error) {
	return verifyAll(bytes.NewReader(data), int64(len(data)), bytes.NewReader(table))
}

func writeFile(t *testing.T, path string, data []byte) string {
	check(t, os.WriteFile(path, data, 0o600))
	return path
}

func TestVerifyFindsEveryFlippedBit(t *testing.T) {
	data, table, s, _ := sealedFile(t)
	r, located := rand.New(rand.NewPCG(3, 4)), 0
	for range 2000 {
		id, bit := randomBit(r, s)
		data[bit/8] ^= 1 << (bit % 8)
		_, withoutTable := verifyBytes(data, nil)
		_, err := verifyBytes(data, table)
		if damage.As(err) == nil || damage.As(withoutTable) == nil {
			t.Fatalf("bit %d of page %d: %v, %v", bit, id, err, withoutTable)
		}
		if withoutTable.Error() != err.Error() {
			located++
			NewWithT(t).Expect(damage.As(err).Page).To(Equal(id))
		}
		data[bit/8] ^= 1 << (bit % 8)
	}
	NewWithT(t).Expect(located).To(BeNumerically(">", 500))
}

func TestGoodPagesAreNeverCondemned(t *testing.T) {
	g := NewWithT(t)
	data, table, s, _ := sealedFile(t)
	for bit := range 8 * (sealEnd - metaEnd) {
		damaged := slices.Clone(data)
		damaged[int(s.offset(s.txid%2))+metaEnd+bit/8] ^= 1 << (bit % 8)
		found, err := verifyBytes(damaged, table)
		check(t, err)
		g.Expect(found.Sealed()).To(BeFalse())
	}
	slices.Reverse(table)
	g.Expect(verifyBytes(data, table)).To(HaveField("Sealed()", true))

	// A crash before the meta page is written leaves the previous transaction.
	clear(data[s.offset(s.txid%2):][:512])
	previous, err := verifyBytes(data, table)
	check(t, err)
	g.Expect(previous.Sealed()).To(BeTrue())
	g.Expect(previous.txid).To(Equal(s.txid - 1))
}

func TestAnotherWriterRemovesTheSeal(t *testing.T) {
	data, _, _, _ := sealedFile(t)
	path := writeFile(t, filepath.Join(t.TempDir(), "db"), data)
	bolt, err := bbolt.Open(path, 0o600, &bbolt.Options{NoSync: true, NoFreelistSync: true})
	check(t, err)
	check(t, bolt.Update(func(tx *bbolt.Tx) error { return tx.Bucket(keyBucket).Put([]byte("other"), nil) }))
	check(t, bolt.Close())
	db := open(t, path)
	NewWithT(t).Expect(db.File().Sealed()).To(BeFalse())
	update(t, db, keyBucket, func(*bbolt.Bucket) {})
	NewWithT(t).Expect(verifyFile(t, db.file).Sealed()).To(BeTrue())
}

// TestUpdateNeverSealsDamage flips a bit and then lets bbolt rewrite pages. Either the transaction fails, or the damage stays detectable.
func TestUpdateNeverSealsDamage(t *testing.T) {
	data, _, s, last := sealedFile(t)
	r, path, refused := rand.New(rand.NewPCG(5, 6)), filepath.Join(t.TempDir(), "db"), 0
	for i := range 600 {
		db := open(t, writeFile(t, path, data))
		var keys [][]byte
		for main := r.Uint64N(last); main <= last && len(keys) < 200; main += 1 + r.Uint64N(3)/2 {
			keys = append(keys, revisionKey(main, main%3))
		}
		id, bit := randomBit(r, s)
		guarded := i%2 == 0 || bit/8%s.offset(1) < 1024 // without Guard, damaged headers can exhaust the stack
		flip(t, db.file, bit)
		_, err := db.Update(func(tx *bbolt.Tx) error {
			buckets, err := db.File().Buckets()
			if err == nil && guarded {
				err = db.File().Guard(buckets[0], keys, true, func(int64) {})
			}
			for i := 0; i < len(keys) && err == nil; i++ {
				err = tx.Bucket(keyBucket).Delete(keys[i])
			}
			return err
		})
		if flip(t, db.file, bit); err != nil {
			refused++
			if _, again := db.Update(func(*bbolt.Tx) error { return nil }); damage.As(err) == nil || !errors.Is(again, ErrCorrupt) {
				t.Fatalf("bit %d of page %d: %v, then %v", bit, id, err, again)
			}
		}
		if now := verifyFile(t, db.file); now.sum(id) == 0 || (now.txid == s.txid) != (err != nil) {
			t.Fatalf("bit %d: page %d was rewritten, or transaction %d is wrong after %v", bit, id, now.txid, err)
		}
		check(t, db.bolt.Close())
	}
	NewWithT(t).Expect(refused).To(BeNumerically("~", 300, 250))
}
