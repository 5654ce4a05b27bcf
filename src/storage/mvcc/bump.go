package mvcc

import (
	"sort"

	"quoin.dev/storage/backend"
	"quoin.dev/storage/mvcc/index"
)

// A restore with a revision bump writes an empty row that advances the revision. etcd treats that row as a revision of the
// empty key, which no request can delete. So etcd hashes such rows, and compaction keeps the newest one. All members of a
// cluster must agree on both, so this package does the same, except that reads never return that key.

// bumpAt returns the newest bump row at or before rev. The caller holds mu.
func (s *Store) bumpAt(rev int64) (row backend.Revision, ok bool) {
	i := sort.Search(len(s.bumps), func(i int) bool { return s.bumps[i].Main > rev })
	if i == 0 {
		return row, false
	}
	return s.bumps[i-1], true
}

// compactBumps drops the bump rows that a later one at or before rev supersedes. The caller holds mu for writing.
func (s *Store) compactBumps(rev int64, drop func(index.Rev)) {
	newest, ok := s.bumpAt(rev)
	for ok && s.bumps[0] != newest {
		drop(index.Rev(s.bumps[0]))
		s.bumps = s.bumps[1:]
	}
}
