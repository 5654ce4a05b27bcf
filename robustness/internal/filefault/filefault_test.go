package filefault

import (
	"bytes"
	"errors"
	"fmt"
	"math/bits"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	bolt "go.etcd.io/bbolt"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func readFile(path string) []byte {
	data, _ := os.ReadFile(path) // nil if it was deleted
	return data
}

// fill rewrites a large and a small bucket, and appends to a preallocated WAL segment.
func fill(t *testing.T, root string, round int) (db, segment string) {
	t.Helper()
	db, segment = filepath.Join(root, "member", "snap", "db"), filepath.Join(root, "member", "wal", "0.wal")
	must(t, errors.Join(os.MkdirAll(filepath.Dir(db), 0o700), os.MkdirAll(filepath.Dir(segment), 0o700)))
	file, err := bolt.Open(db, 0o600, &bolt.Options{NoSync: true})
	must(t, err)
	must(t, errors.Join(file.Update(func(tx *bolt.Tx) error {
		for name, rows := range map[string]int{"key": 300, "auth": 1} {
			bucket, err := tx.CreateBucketIfNotExists([]byte(name))
			must(t, err)
			for i := range rows {
				must(t, bucket.Put(fmt.Append(nil, i), fmt.Appendf(nil, "%s of round %d %050d", name, round, i)))
			}
		}
		return nil
	}), file.Close()))
	log := make([]byte, 200<<10)
	for i := range 10_000 * round {
		log[i] = byte(1 + i%251)
	}
	must(t, os.WriteFile(segment, log, 0o600))
	return db, segment
}

func TestEveryDamageChangesWhatItSays(t *testing.T) {
	root, r := t.TempDir(), rand.New(rand.NewPCG(1, 1))
	dir := Open(root)
	fill(t, root, 1)
	must(t, dir.Remember())
	db, segment := fill(t, root, 2)
	intact := map[string][]byte{db: readFile(db), segment: readFile(segment)}
	kinds := map[Kind]bool{}
	for i := range 150 {
		remembered := i%2 == 0
		d, err := dir.Inject(r, Spec{Files: slices.Concat(StateFiles, LogFiles), Remembered: remembered})
		must(t, err)
		kinds[d.Kind] = true
		got, want := readFile(d.Path), intact[d.Path]
		switch {
		case bytes.Equal(got, want):
			t.Errorf("%v: nothing has changed", d)
		case d.Kind != SwapBlocks && !bytes.HasPrefix(got, want[:d.Offset]):
			t.Errorf("%v: it begins earlier", d)
		case d.Kind == FlipBit && (bits.OnesCount8(got[d.Offset]^want[d.Offset]) != 1 || !bytes.Equal(got[d.Offset+1:], want[d.Offset+1:])):
			t.Errorf("%v: expected one changed bit", d)
		case d.File == WAL && (d.Offset >= 20_000 || remembered && d.Offset >= 10_000):
			t.Errorf("%v: nothing was written there; remembered: %v", d, remembered)
		}
		must(t, os.WriteFile(d.Path, want, 0o600))
	}
	if len(kinds) != len(slices.Compact(slices.Clone(Kinds))) {
		t.Errorf("drawn: %v", kinds)
	}
}

func TestExtentsAreTheLiveRows(t *testing.T) {
	root := t.TempDir()
	fill(t, root, 1)
	db, _ := fill(t, root, 2)
	data := readFile(db)
	extents, _ := liveExtents(data)
	live := map[string][]byte{}
	for _, e := range extents {
		live[e.part] = append(live[e.part], data[e.offset:e.offset+e.bytes]...)
	}
	for part, want := range map[string]int{"bucket key": 300, "bucket auth": 1, "a branch page of bucket key": 0, "the newer meta page": 0} {
		if got := bytes.Count(live[part], []byte("of round 2")); got != want || len(live[part]) == 0 || bytes.Contains(live[part], []byte("of round 1")) {
			t.Errorf("%s has %d bytes and %d rows, expected %d rows and no old ones", part, len(live[part]), got, want)
		}
	}
	r := rand.New(rand.NewPCG(1, 1))
	for range 2000 { // it must survive a file that is being written
		data[r.IntN(len(data)/pageBytes)*pageBytes+r.IntN(100)] = byte(r.Uint32())
		liveExtents(data[:r.IntN(len(data))])
	}
}

func TestAnEmptyDirectoryHasNoTarget(t *testing.T) {
	if _, err := Open(t.TempDir()).Inject(rand.New(rand.NewPCG(1, 1)), Spec{Files: StateFiles}); !errors.Is(err, ErrNoTarget) {
		t.Error(err)
	}
}
