package storefile

import (
	"fmt"
	"hash/crc32"

	"quoin.dev/storage/backend"
	"quoin.dev/storage/mvcc"
)

// Status is the output of `snapshot status`. Its JSON tags, field order and quirks match etcdutl's. Revision is the revision of
// the last row, or 0 if there is none. The row of a revision bump counts as a key. Summary is more accurate.
type Status struct {
	Hash      uint32 `json:"hash"`
	Revision  int64  `json:"revision"`
	TotalKey  int    `json:"totalKey"`
	TotalSize int64  `json:"totalSize"`
	Version   string `json:"version"`
}

// HashKV is the output of `hashkv`.
type HashKV struct {
	Hash            uint32 `json:"hash"`
	HashRevision    int64  `json:"hashRevision"`
	CompactRevision int64  `json:"compactRevision"`
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// ReadStatus reads every row of a file. It also verifies the checksum, if there is one, because users treat a successful status
// as an integrity check. It calls read with the number of row bytes read so far.
func ReadStatus(path string, o Options, read func(bytes int64)) (Status, error) {
	b, err := Read(path, o)
	if err != nil {
		return Status{}, err
	}
	defer b.Close()
	if _, err := verifyChecksum(path, func(int64) {}); err != nil {
		return Status{}, err
	}
	s := Status{TotalSize: b.Size(), Version: Version(b)}
	hash, bytes, bumped := crc32.New(castagnoli), int64(0), 0
	err = b.Walk(func(bucket, key, value []byte) error {
		if key == nil {
			_, _ = hash.Write(bucket)
			return nil
		}
		if string(bucket) == backend.Key.Name() {
			row, _, err := backend.ParseRevisionKey(key)
			if err != nil {
				return err
			}
			s.Revision = row.Main
			if len(value) == 0 {
				bumped = 1
			}
		}
		_, _ = hash.Write(key)
		_, _ = hash.Write(value)
		bytes += int64(len(key) + len(value))
		read(bytes)
		return nil
	})
	if err != nil {
		return Status{}, fmt.Errorf("%s: %w", path, err)
	}
	s.Hash = hash.Sum32()
	kv, err := mvcc.Open(b, mvcc.Options{NoCompaction: true})
	if err != nil {
		return Status{}, fmt.Errorf("%s: %w", path, err)
	}
	defer kv.Close()
	s.TotalKey = kv.Keys() + bumped
	return s, nil
}

// ReadHashKV hashes the keys at a revision, or at the latest one if revision is 0. Unlike etcdutl, it does not modify the file.
// It also rejects a snapshot with a wrong checksum, since users compare the hash with those of members.
func ReadHashKV(path string, revision int64, o Options) (HashKV, error) {
	b, err := Read(path, o)
	if err != nil {
		return HashKV{}, err
	}
	defer b.Close()
	if _, err := verifyChecksum(path, func(int64) {}); err != nil {
		return HashKV{}, err
	}
	kv, err := mvcc.Open(b, mvcc.Options{NoCompaction: true})
	if err != nil {
		return HashKV{}, err
	}
	defer kv.Close()
	h, err := kv.HashKV(revision)
	return HashKV{Hash: h.Hash, HashRevision: h.HashRevision, CompactRevision: h.CompactRevision}, err
}
