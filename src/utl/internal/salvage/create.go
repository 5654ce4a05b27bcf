package salvage

import (
	"errors"
	"fmt"

	"quoin.dev/storage/backend"
	"quoin.dev/utl/internal/offline"
)

// create writes the rows of a state up to a revision into a new file. It calls seen, if not nil, for each key row.
func (j *job) create(o backend.Options, s *state, upTo int64, seen func(row)) (_ *backend.Backend, err error) {
	o.PendingBytes, o.FreelistArray = offline.PendingBytes, true
	b, err := backend.Open(o)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			_ = b.Close() // the file is discarded
		}
	}()
	for _, bucket := range smallBuckets {
		_ = s.small.Scan(bucket, nil, nil, func(key, value []byte) error { // fails only if the callback does
			b.Put(bucket, key, value)
			b.Commit(backend.Applied{})
			return nil
		})
	}
	var last backend.Revision
	done, progress := int64(0), j.Progress("copying rows", s.bytes)
	err = s.rows(func(r row) error {
		if r.Main > upTo {
			return errDone
		}
		if last = r.Revision; seen != nil {
			seen(r)
		}
		b.PutRevision(r.Revision, r.tombstone, append([]byte{}, r.value...))
		b.Commit(backend.Applied{})
		done += int64(len(r.value))
		progress(done)
		return errors.Join(b.Err(), j.interrupted())
	})
	if err == nil && last != s.last {
		err = fmt.Errorf("%s: %w", s.name, errDiffers)
	}
	if err != nil && !errors.Is(err, errDone) {
		return nil, err
	}
	return b, b.Flush()
}
