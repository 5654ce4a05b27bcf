package mvcc

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"os"

	"quoin.dev/storage/backend"
	"quoin.dev/storage/schema"
)

// Revisions returns the current and the compact revision that a Store would find in b, without reading the rows.
func Revisions(b *backend.Backend) (current, compacted int64, err error) {
	v := b.View()
	defer v.Close()
	marks, err := schema.ReadCompaction(v)
	compacted = max(marks.Scheduled, marks.Finished)
	return max(b.LastRevision().Main, compacted, 1), compacted, err
}

// A Survey describes the keys of a database at one revision. It is for tools that cannot afford a Store: it builds no index and
// bypasses the mmap, so it needs one bit of memory for each row.
type Survey struct {
	// Keys is the number of keys that exist.
	Keys int

	o    SurveyOptions
	b    *backend.Backend
	live rowSet // the rows that hold the keys, and the newest bump row
}

// SurveyOptions configure a Survey.
type SurveyOptions struct {
	// Revision must lie between the compact revision and the current one.
	Revision int64
	// TempDir takes a temporary file of 32 bytes for each row.
	TempDir string
	// Leased, if not nil, is called for each key that has a lease.
	Leased func(lease int64)

	partitionBytes int64 // 0 = surveyPartitionBytes
}

// surveyPartitionBytes is how much of the database falls into one partition: at most about 400,000 rows.
const surveyPartitionBytes = 16 << 20

// NewSurvey checks the rows up to a revision, as Open does. Those rows must not change while the Survey is in use.
func NewSurvey(ctx context.Context, b *backend.Backend, o SurveyOptions) (_ *Survey, err error) {
	if o.partitionBytes == 0 {
		o.partitionBytes = surveyPartitionBytes
	}
	spill, err := os.CreateTemp(o.TempDir, "survey-")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, spill.Close(), os.Remove(spill.Name())) }()
	s, newest := &Survey{o: o, b: b}, newNewestRows(spill, int(b.Size()/o.partitionBytes)+1)
	bump := int64(-1)
	err = s.eachRow(ctx, func(n int64, rev backend.Revision, key, value []byte) error {
		if len(value) == 0 {
			bump = n
			return nil
		}
		var kv keyValue
		tombstone := len(key) == backend.TombstoneKeyBytes
		if err := kv.parseRow(rev, tombstone, value); err != nil {
			return err
		}
		if tombstone {
			return newest.add(kv.key, rowRef{position: deletedKey})
		}
		return newest.add(kv.key, rowRef{n, kv.lease})
	})
	if err != nil {
		return nil, err
	}
	if bump >= 0 {
		s.live.add(bump)
	}
	return s, newest.each(func(row rowRef) {
		s.Keys++
		s.live.add(row.position)
		if row.lease != 0 && o.Leased != nil {
			o.Leased(row.lease)
		}
	})
}

// Hash returns what Store.HashKV returns for the survey's revision on a member that has compacted at the given revision. That must
// not be below the database's own compact revision.
func (s *Survey) Hash(ctx context.Context, compacted int64) (uint32, error) {
	keep := s.live
	if len(keep) == 0 && compacted > 0 { // see Store.hash
		then, err := NewSurvey(ctx, s.b, SurveyOptions{Revision: compacted, TempDir: s.o.TempDir})
		if err != nil {
			return 0, err
		}
		keep = then.live
	}
	h := crc32.Update(0, castagnoli, []byte(backend.Key.Name()))
	err := s.eachRow(ctx, func(n int64, rev backend.Revision, key, value []byte) error {
		if rev.Main > compacted || keep.has(n) {
			h = crc32.Update(crc32.Update(h, castagnoli, key), castagnoli, value)
		}
		return nil
	})
	return h, err
}

// eachRow calls fn for the rows up to the survey's revision. n counts them from 0.
func (s *Survey) eachRow(ctx context.Context, fn func(n int64, rev backend.Revision, key, value []byte) error) error {
	v := s.b.View()
	defer v.Close()
	n, last := int64(-1), backend.Revision{}
	row := func(key, value []byte) error {
		rev, _, err := backend.ParseRevisionKey(key)
		if err != nil {
			return fmt.Errorf("bucket key: %w", err)
		}
		if rev.Main > s.o.Revision {
			return errStopScan
		}
		if err := checkRowOrder(last, rev); err != nil {
			return err
		}
		n, last = n+1, rev
		return fn(n, rev, key, value)
	}
	parts := v.KeyParts(restorePartBranches)
	reader := parts.NewReader()
	for i := 0; i < parts.Len() && ctx.Err() == nil; i++ {
		if err := reader.Scan(i, row); errors.Is(err, errStopScan) {
			break
		} else if err != nil {
			return err
		}
	}
	return ctx.Err()
}

// rowSet is a bitmap of row positions.
type rowSet []uint64

func (s *rowSet) add(n int64) {
	if missing := int(n/64) + 1 - len(*s); missing > 0 {
		*s = append(*s, make(rowSet, missing)...)
	}
	(*s)[n/64] |= 1 << (n % 64)
}

func (s rowSet) has(n int64) bool { return int(n/64) < len(s) && s[n/64]&(1<<(n%64)) != 0 }
