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

// Identity returns the IDs of the cluster, and of the member that responds. Unlike the member list, these pass through a proxy.
func (s *Store) Identity(ctx context.Context, r Range) (cluster, member uint64, err error) {
	resp, err := s.get(ctx, r.Key, client.WithCountOnly())
	return resp.GetHeader().GetClusterId(), resp.GetHeader().GetMemberId(), err
}

// CheckCopy returns ErrOtherHistory if the cluster shows that it never had the state which a copy has at a revision. IDs cannot
// show that: a cluster that is restored or wiped keeps them. It compares all keys, since a mistake may have deleted all of r, or
// only r if the user may not read more. confirmed is false if the cluster has nothing left that could have contradicted the copy.
func (s *Store) CheckCopy(ctx context.Context, copied *Store, revision int64, r Range) (confirmed bool, err error) {
	head, err := s.Head(ctx, r)
	if err != nil {
		return false, err
	}
	if revision > head {
		return false, fmt.Errorf("%w: it has revision %d, but the cluster is at revision %d", ErrOtherHistory, revision, head)
	}
	err = RestartIfCompacted(func() (err error) {
		confirmed, err = s.compareCopy(ctx, copied, revision, Prefix(""))
		if errors.Is(err, rpctypes.ErrPermissionDenied) {
			confirmed, err = s.compareCopy(ctx, copied, revision, r)
		}
		return err
	})
	return confirmed, err
}

// compareCopy compares the keys at a revision. If that is compacted, it compares the keys that were not written since.
func (s *Store) compareCopy(ctx context.Context, copied *Store, revision int64, r Range) (confirmed bool, err error) {
	available, err := s.has(ctx, r, revision)
	if err != nil {
		return false, err
	}
	var ownRevision int64
	if available {
		ownRevision = revision
	}
	theirs, own := copied.Reader(r, revision, client.WithKeysOnly()), s.Reader(r, ownRevision, client.WithKeysOnly())
	err = Join(ctx, theirs, own, func(c Change) error {
		if c.Old != nil && c.New != nil && c.Old.ModRevision == c.New.ModRevision {
			confirmed = true
			return nil
		}
		if writtenSince := c.New == nil || c.New.ModRevision > revision; writtenSince && !available {
			return nil
		}
		return fmt.Errorf("%w: at revision %d, it differs from the cluster in the key %s", ErrOtherHistory, revision, Label(string(c.Key())))
	})
	return confirmed || available, err
}
