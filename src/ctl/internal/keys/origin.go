package keys

import (
	"context"
	"errors"
	"fmt"

	"quoin.dev/api/rpctypes"
	"quoin.dev/client"
)

// ErrOtherHistory means that a copy contradicts the cluster.
var ErrOtherHistory = errors.New("the copy is from another cluster, or from before a restore")

// CheckCopy returns ErrOtherHistory if the cluster shows that it never had the state which a copy has at a revision. IDs cannot
// show that: a cluster that is restored or wiped keeps them. It compares all keys, since a mistake may have deleted all of r, or
// only r if the user may not read more.
func (s *Store) CheckCopy(ctx context.Context, copied *Store, revision int64, r Range) error {
	head, err := s.Head(ctx, r)
	if err != nil {
		return err
	}
	if revision > head {
		return fmt.Errorf("%w: it has revision %d, but the cluster is at revision %d", ErrOtherHistory, revision, head)
	}
	return RestartIfCompacted(func() error {
		err := s.compareCopy(ctx, copied, revision, Prefix(""))
		if errors.Is(err, rpctypes.ErrPermissionDenied) {
			return s.compareCopy(ctx, copied, revision, r)
		}
		return err
	})
}

// compareCopy compares the keys at a revision. If that is compacted, it compares the keys that were not written since.
func (s *Store) compareCopy(ctx context.Context, copied *Store, revision int64, r Range) error {
	available, err := s.has(ctx, r, revision)
	if err != nil {
		return err
	}
	var ownRevision int64
	if available {
		ownRevision = revision
	}
	theirs, own := copied.Reader(r, revision, client.WithKeysOnly()), s.Reader(r, ownRevision, client.WithKeysOnly())
	return Diff(ctx, theirs, own, func(c Change) error {
		if writtenSince := c.New == nil || c.New.ModRevision > revision; writtenSince && !available {
			return nil
		}
		return fmt.Errorf("%w: at revision %d, it differs from the cluster in the key %s", ErrOtherHistory, revision, Label(string(c.Key())))
	})
}
