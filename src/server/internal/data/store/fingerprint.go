package store

import (
	"fmt"
	"hash/crc32"

	"quoin.dev/storage/backend"
	"quoin.dev/storage/schema"
)

// Fingerprint identifies the keys, users and leases in the database. It leaves out what a restore rewrites. The hash is 0 for a
// database that has never been written. Call it before anything is applied.
func (s *Store) Fingerprint() (revision int64, hash uint32, err error) {
	state, b := s.Current()
	sum := crc32.NewIEEE()
	view := b.View()
	defer view.Close()
	leases, err := schema.Leases(view)
	if err != nil {
		return 0, 0, err
	}
	for _, l := range leases {
		_, _ = fmt.Fprintln(sum, l.GetID(), l.GetTTL())
	}
	for _, bucket := range []backend.Bucket{backend.AuthUsers, backend.AuthRoles} {
		if err := view.Scan(bucket, nil, nil, func(_, value []byte) error {
			_, err := sum.Write(value)
			return err
		}); err != nil {
			return 0, 0, err
		}
	}
	if schema.AuthEnabled(view) {
		_, _ = sum.Write([]byte{1})
	}
	if view.Close(); view.Err() != nil {
		return 0, 0, view.Err()
	}
	// A sole member has nobody to compare with.
	if revision = state.KV.Revision(); revision == 1 || len(state.Members.Members()) == 1 {
		return revision, sum.Sum32(), nil
	}
	keys, err := state.KV.RunningHashKV(0)
	_, _ = fmt.Fprintln(sum, keys.Hash, keys.CompactRevision)
	return revision, sum.Sum32(), err
}
