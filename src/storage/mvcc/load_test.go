package mvcc

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	. "github.com/onsi/gomega"

	"quoin.dev/storage/backend"
	"quoin.dev/storage/mvcc/index"
)

// randomFile writes a file and returns its closed store.
func randomFile(t *testing.T, txns, maxValueBytes int) (string, *Store, *tracker) {
	path, rng, leases := filepath.Join(t.TempDir(), "db"), rand.New(rand.NewPCG(1, 2)), newTracker()
	s, b := newStore(t, path, Options{Leases: leases})
	for i := range txns {
		txn := s.Begin()
		if key := fmt.Append(nil, rng.IntN(100)); i%4 == 3 {
			txn.DeleteRange(key, nil)
		} else {
			txn.Put(key, make([]byte, rng.IntN(maxValueBytes)), rng.Int64N(3))
		}
		txn.End()
	}
	b.Commit(backend.Applied{})
	check(t, b.Close())
	return path, s, leases
}

func TestLoadYieldsTheStoreThatWroteTheFile(t *testing.T) {
	list := func(s *Store) (all []string) {
		for rev := s.Revision(); rev > 0; rev -= 50 {
			s.index.Scan(nil, nil, rev, 0, func(key []byte, m index.Meta) bool {
				all = append(all, fmt.Sprint(rev, key, m))
				return true
			})
		}
		return all
	}
	// The bucket is empty, is inline, is one leaf, has one branch, and has several parts.
	for _, c := range [][2]int{{0, 1}, {2, 10}, {40, 10}, {300, 100}, {4000, 3000}} {
		g, attached := NewWithT(t), newTracker()
		path, want, leases := randomFile(t, c[0], c[1])
		loaded, err := Load(path, nil)
		check(t, err)
		check(t, os.Rename(path, path+"2"))
		b, err := backend.Open(backend.Options{Path: path + "2", NoSync: true, Verified: loaded.File})
		check(t, err)
		got, err := Open(b, Options{Leases: attached, Loaded: loaded})
		check(t, err)
		g.Expect(list(got)).To(Equal(list(want)))
		g.Expect(attached.of).To(Equal(leases.of))
		g.Expect(got.anyLease).To(Equal(want.anyLease))

		put(got, "later", "")
		b.Commit(backend.Applied{})
		got.Close()
		check(t, b.Close())
		check(t, backend.Verify(path+"2"))
		g.Expect(backend.Open(backend.Options{Path: path + "2", Verified: loaded.File})).Error().To(MatchError(ContainSubstring("changed after")))
	}
}

// Without a table of checksums, Load decodes damaged rows before it can know that they are.
func TestLoadReportsDamageLikeVerify(t *testing.T) {
	path, _, _ := randomFile(t, 1000, 5)
	data, err := os.ReadFile(path)
	check(t, err)
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	check(t, err)
	defer f.Close()
	rng, found := rand.New(rand.NewPCG(3, 4)), 0
	for found < 150 {
		at := rng.IntN(len(data))
		if data[at] == 0 {
			continue // most of the file is unused
		}
		_, err = f.WriteAt([]byte{data[at] ^ 1<<rng.IntN(8)}, int64(at))
		check(t, err)
		_, got := Load(path, nil)
		want := backend.Verify(path)
		if want != nil {
			found++
		}
		NewWithT(t).Expect(fmt.Sprint(got)).To(Equal(fmt.Sprint(want)), "byte %d", at)
		_, err = f.WriteAt(data[at:at+1], int64(at))
		check(t, err)
	}
}

func TestRunningHashOfALoadedStore(t *testing.T) {
	g := NewWithT(t)
	path, _, _ := randomFile(t, 40, 10)
	loaded, err := Load(path, nil)
	check(t, err)
	s, _ := newStore(t, path, Options{Loaded: loaded})
	want, err := s.HashKV(0)
	check(t, err)
	g.Expect(s.RunningHashKV(0)).To(Equal(want))
	g.Expect(Load(path+".missing", nil)).Error().To(MatchError(os.ErrNotExist))
}
