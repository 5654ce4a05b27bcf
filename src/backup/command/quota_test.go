package command

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"quoin.dev/storage/backend"
	"quoin.dev/storage/mvcc"
)

func TestRestoredDatabaseFitsTheQuota(t *testing.T) {
	t.Parallel()
	const quotaBytes, writes = 1 << 20, 40
	key := strings.Repeat("k", 50_000)
	for name, c := range map[string]struct {
		quotaBytes    int64
		compact       bool
		wantCompacted int64 // without a bump
	}{
		"the cluster's compaction is replayed": {quotaBytes, true, writes - 2},
		"the quota is not reported":            {0, true, writes - 2},
		"the compaction was not seen":          {quotaBytes, false, writes + 1},
		"history that fits is kept":            {1 << 30, true, -1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSite(t)
			s.quotaBytes.Store(c.quotaBytes)
			stop := s.run()
			s.put(0, "first")
			for range writes - 2 {
				s.put(0, key)
			}
			if s.await(reaches(writes)); c.compact {
				s.compact(writes - 2)
			}
			s.put(0, key)
			stop()
			bumped, plain, fetched := s.fresh(), s.fresh(), s.fresh()
			s.expect(0, "2 keys", "restore", "--data-dir", bumped)
			s.expect(0, "2 keys", "restore", "--data-dir", plain, "--bump-revision=0")
			s.expect(0, "2 keys", "fetch", fetched)
			for i, path := range []string{filepath.Join(bumped, "member/snap/db"), filepath.Join(plain, "member/snap/db"), fetched} {
				b := must(backend.Open(backend.Options{Path: path, NoSync: true}))
				if c.wantCompacted > 0 && b.Size() > quotaBytes {
					t.Errorf("%s has %d bytes", path, b.Size())
				}
				store := must(mvcc.Open(b, mvcc.Options{}))
				if must(rows(store, 0)) != must(rows(s.store, 0)) {
					t.Errorf("%s has other keys", path)
				}
				if got := store.CompactRevision(); i > 0 && got != c.wantCompacted {
					t.Errorf("%s is compacted at %d, want %d", path, got, c.wantCompacted)
				} else if i > 0 && must(rows(store, got)) != must(rows(s.store, got)) {
					t.Errorf("%s has other keys at revision %d", path, got)
				}
				store.Close()
				must(0, b.Close())
			}
		})
	}
}

// The cluster was defragmented after the copy, which adds no revision.
func TestFreePagesOfACopyDoNotFillTheQuota(t *testing.T) {
	t.Parallel()
	const quotaBytes = 1 << 20
	s := newSite(t)
	s.quotaBytes.Store(quotaBytes)
	s.putEach(slices.Repeat([]string{strings.Repeat("k", 50_000)}, 25)...)
	must(0, s.db.Flush())
	s.compact(25)
	s.expect(0, "", "once", "--verify=false")
	file := s.fresh()
	s.expect(0, "1 key", "fetch", file)
	if stored, fetched := s.list()[0].Bytes, must(os.Stat(file)).Size(); stored < quotaBytes || fetched > quotaBytes/2 {
		t.Errorf("a copy of %d bytes came back with %d", stored, fetched)
	}
}
