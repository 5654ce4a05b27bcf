package rebuild

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"testing"

	"quoin.dev/storage/backend"
	"quoin.dev/storage/mvcc"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

const randomRevisions = 200

func randomStore(t *testing.T, seed uint64) (*backend.Backend, *mvcc.Store) {
	b := must(backend.Open(backend.Options{Path: filepath.Join(t.TempDir(), "db"), NoSync: true}))
	store, rng := must(mvcc.Open(b, mvcc.Options{})), rand.New(rand.NewPCG(seed, 0))
	t.Cleanup(func() { store.Close(); _ = b.Close() })
	for store.Revision() < randomRevisions {
		txn := store.Begin()
		for _, n := range rng.Perm(60)[:1+rng.IntN(3)] {
			if key := fmt.Append(nil, n); rng.IntN(3) == 0 {
				txn.DeleteRange(key, nil)
			} else {
				txn.Put(key, key, 0)
			}
		}
		txn.End()
		b.Commit(backend.Applied{})
	}
	return b, store
}

func rowKeys(b *backend.Backend) (keys []string) {
	v := b.View()
	defer v.Close()
	must(0, v.Scan(backend.Key, nil, nil, func(key, _ []byte) error {
		keys = append(keys, string(key))
		return nil
	}))
	return keys
}

func TestDeleteSupersededMatchesACompaction(t *testing.T) {
	defer func(rows int) { chunkRows = rows }(chunkRows)
	chunkRows = 37
	for _, maxKeys := range []int{3, 20, maxTrackedKeys, 3, 20, maxTrackedKeys} {
		seed, revision := rand.Uint64(), 1+rand.Int64N(randomRevisions)
		want, store := randomStore(t, seed)
		done := must(store.Compact(revision))
		want.Commit(backend.Applied{})
		<-done
		got, _ := randomStore(t, seed)
		must(deleteSuperseded(t.Context(), got, revision, maxKeys))
		if got, want := rowKeys(got), rowKeys(want); !slices.Equal(got, want) {
			t.Errorf("seed %d, revision %d, %d keys a pass: %d rows are left, want %d", seed, revision, maxKeys, len(got), len(want))
		}
	}
}
