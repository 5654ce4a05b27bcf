package boltfile

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/onsi/gomega"
	"go.etcd.io/bbolt"
)

// rowSizes are mixes of values that a store can hold.
var rowSizes = map[string]func(r *rand.Rand) int{
	"empty":        func(*rand.Rand) int { return 0 },
	"small":        func(r *rand.Rand) int { return r.IntN(300) },
	"half a page":  func(r *rand.Rand) int { return 2000 + r.IntN(200) },
	"over a page":  func(r *rand.Rand) int { return 4000 + r.IntN(2000) },
	"many pages":   func(r *rand.Rand) int { return 10_000 + r.IntN(50_000) },
	"megabytes":    func(r *rand.Rand) int { return 1<<20 + r.IntN(1<<19) },
	"mostly small": func(r *rand.Rand) int { return r.IntN(100) + 700_000*(r.IntN(50)/49) },
}

// TestBuilder holds what is built against bbolt: it reads the same rows, finds every page in its place, and goes on writing.
func TestBuilder(t *testing.T) {
	for name, size := range rowSizes {
		for _, rows := range []int{0, 1, 2, 3, 10, 600, 20_000} {
			if name != "small" && name != "empty" && rows > 600 || name == "megabytes" && rows > 10 {
				continue
			}
			t.Run(fmt.Sprint(name, " ", rows), func(t *testing.T) { buildAndCheck(t, rand.New(rand.NewPCG(1, uint64(rows))), rows, size) })
		}
	}
}

func buildAndCheck(t *testing.T, r *rand.Rand, rows int, size func(*rand.Rand) int) {
	w := gomega.NewWithT(t)
	path := filepath.Join(t.TempDir(), "db")
	f, err := os.Create(path)
	check(t, err)
	file := NewBuilder(f)
	names := []string{"key", "auth"} // in any order
	value := bytes.Repeat([]byte("value"), 1<<19)
	key := func(i int) []byte { return fmt.Appendf(nil, "%08d%.*s", i, r.IntN(30), value) }
	keys, sizes, total := make([][]byte, rows), make([]int, rows), 0
	for i := range rows {
		keys[i], sizes[i] = key(i), size(r)
		total += len(names) * (len(keys[i]) + sizes[i] + elementBytes)
	}
	for _, name := range names {
		in := file.Tree()
		for i, k := range keys {
			in.Add(k, value[:sizes[i]])
			if i%100 == 0 {
				check(t, file.Flush())
			}
		}
		file.Add([]byte(name), in, 7)
	}
	built, err := file.Finish()
	check(t, err)
	info, err := f.Stat()
	check(t, err)
	w.Expect(built.Size()).To(gomega.Equal(info.Size()))
	w.Expect(verifyFile(t, f).Sealed()).To(gomega.BeTrue())
	check(t, f.Close())
	w.Expect(info.Size()).To(gomega.BeNumerically("<=", total+total/5+16*os.Getpagesize()), "%d bytes of rows", total)

	db, err := bbolt.Open(path, 0o600, nil)
	check(t, err)
	defer db.Close()
	sound := func() {
		t.Helper()
		check(t, db.View(func(tx *bbolt.Tx) error {
			for err := range tx.Check() {
				t.Error(err)
			}
			for _, name := range names {
				i := 0
				check(t, tx.Bucket([]byte(name)).ForEach(func(k, v []byte) error {
					if !bytes.Equal(k, keys[i]) || !bytes.Equal(v, value[:sizes[i]]) {
						t.Fatalf("bucket %s, row %d: key %q with %d bytes, want %q with %d", name, i, k, len(v), keys[i], sizes[i])
					}
					i++
					return nil
				}))
				w.Expect(i).To(gomega.Equal(len(keys)))
				w.Expect(tx.Bucket([]byte(name)).Sequence()).To(gomega.BeEquivalentTo(7))
			}
			return nil
		}))
	}
	sound()
	w.Expect(db.Stats().FreePageN).To(gomega.BeZero())
	check(t, db.Update(func(tx *bbolt.Tx) error {
		for _, name := range names {
			for i := 0; i < len(keys); i += 2 {
				check(t, tx.Bucket([]byte(name)).Delete(keys[i]))
			}
			check(t, tx.Bucket([]byte(name)).Put([]byte("end"), nil))
		}
		return nil
	}))
	keys, sizes = append(odd(keys), []byte("end")), append(odd(sizes), 0)
	sound()
}

func odd[T any](all []T) (out []T) {
	for i := 1; i < len(all); i += 2 {
		out = append(out, all[i])
	}
	return out
}
