package storefile

import (
	"errors"
	"fmt"
	"io"
	"os"

	"quoin.dev/storage/backend"
	"quoin.dev/storage/mvcc"
	"quoin.dev/storage/schema"
)

// Summary describes the contents of a database file.
type Summary struct {
	// Checksum is true if the file ends in a snapshot checksum, which has then been verified.
	Checksum        bool   `json:"checksum"`
	Version         string `json:"version"`
	ClusterVersion  string `json:"clusterVersion"`
	Bytes           int64  `json:"bytes"`
	InUseBytes      int64  `json:"inUseBytes"`
	AppliedIndex    uint64 `json:"appliedIndex"`
	AppliedTerm     uint64 `json:"appliedTerm"`
	Revision        int64  `json:"revision"`
	CompactRevision int64  `json:"compactRevision"`
	Keys            int    `json:"keys"`
	Leases          int    `json:"leases"`
	Members         int    `json:"members"`
	Users           int    `json:"users"`
	Roles           int    `json:"roles"`
	Alarms          int    `json:"alarms"`
}

// CheckFile verifies a file's pages (by opening it), its rows, and its checksum if it has one. It calls read with the number of
// bytes checksummed so far.
func CheckFile(path string, o Options, read func(bytes int64)) (Summary, error) {
	b, err := Read(path, o)
	if err != nil {
		return Summary{}, err
	}
	defer b.Close()
	sum, err := verifyChecksum(path, read)
	if err != nil {
		return Summary{}, err
	}
	s, err := Check(b)
	if err != nil {
		return s, fmt.Errorf("%s: %w", path, err)
	}
	s.Checksum = sum
	return s, nil
}

// verifyChecksum verifies the file's checksum, if it has one.
func verifyChecksum(path string, read func(int64)) (has bool, err error) {
	f, err := os.Open(path)
	if err != nil {
		return false, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil || !HasChecksum(info.Size()) {
		return false, err
	}
	err = CopyChecked(io.Discard, f, true, read)
	if _, wrong := errors.AsType[*ChecksumError](err); wrong {
		err = ExplainChecksum(path, err)
	}
	return true, err
}

// Check reads every row, as a member does on startup. It returns an error for the first row that fails to decode, is out of order
// or does not match its key.
func Check(b *backend.Backend) (Summary, error) {
	s, err := summarize(b)
	if err != nil {
		return s, err
	}
	kv, err := mvcc.Open(b, mvcc.Options{NoCompaction: true})
	if err != nil {
		return s, err
	}
	defer kv.Close()
	s.Revision, s.CompactRevision, s.Keys = kv.Revision(), kv.CompactRevision(), kv.Keys()
	return s, nil
}

// summarize reads the small buckets.
func summarize(b *backend.Backend) (Summary, error) {
	v := b.View()
	defer v.Close()
	s := Summary{Version: schema.StorageVersion(v), ClusterVersion: schema.ClusterVersion(v), Bytes: b.Size(), InUseBytes: b.SizeInUse()}
	applied, err := v.Applied()
	if err != nil {
		return s, err
	}
	s.AppliedIndex, s.AppliedTerm = applied.Index, applied.Term
	if err := schema.CheckStorageVersion(v); err != nil {
		return s, err
	}
	if _, err := schema.RemovedMembers(v); err != nil {
		return s, err
	}
	if _, err := schema.ReadDowngrade(v); err != nil {
		return s, err
	}
	for _, count := range []struct {
		to   *int
		rows func() (int, error)
	}{
		{&s.Members, func() (int, error) { rows, err := schema.Members(v); return len(rows), err }},
		{&s.Leases, func() (int, error) { rows, err := schema.Leases(v); return len(rows), err }},
		{&s.Alarms, func() (int, error) { rows, err := schema.Alarms(v); return len(rows), err }},
		{&s.Users, func() (int, error) { rows, err := schema.Users(v); return len(rows), err }},
		{&s.Roles, func() (int, error) { rows, err := schema.Roles(v); return len(rows), err }},
	} {
		if *count.to, err = count.rows(); err != nil {
			return s, err
		}
	}
	return s, nil
}
