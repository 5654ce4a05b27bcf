package agent

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/backup/internal/increment"
	"quoin.dev/client"
)

var (
	// errDiverged means that the cluster no longer has a history that it had earlier.
	errDiverged = errors.New("the cluster was restored, rolled back or wiped")
	// errLostEnd is an errDiverged where even the last change that was seen belongs to the old history.
	errLostEnd = fmt.Errorf("%w", errDiverged)
	// errUnconfirmed means that nothing was left to compare.
	errUnconfirmed = errors.New("the last changes are unknown or compacted")
)

// A trail ends with the row that reaches one of these limits.
const (
	trailRows  = 8
	trailBytes = 64 << 10
)

// A Trail holds the keys that changed last up to a revision. A proxy resumes a watch even on a cluster that has lost its data, so
// only reading them again shows that the history is still the same. A Trail is immutable.
type Trail struct {
	Revision int64
	rows     []Change // newest first, one for each key
}

// Extend returns the trail after further changes.
func (t Trail) Extend(changes []Change) Trail {
	if len(changes) == 0 {
		return t
	}
	next, size := Trail{changes[len(changes)-1].Revision, make([]Change, 0, trailRows)}, 0
	add := func(c Change) (more bool) {
		if !slices.ContainsFunc(next.rows, func(newer Change) bool { return bytes.Equal(newer.key, c.key) }) {
			next.rows, size = append(next.rows, c), size+len(c.Value)
		}
		return len(next.rows) < trailRows && size < trailBytes
	}
	for _, c := range slices.Backward(changes) {
		if !add(c) {
			return next
		}
	}
	for _, c := range t.rows {
		if !add(c) {
			break
		}
	}
	return next
}

// trailAt returns the trail and the digest of a revision that the member has reached. They cover no rows if it is compacted.
func (m *Member) trailAt(ctx context.Context, revision int64) (Trail, increment.Digest, error) {
	none := Trail{Revision: revision}
	if revision <= 1 {
		return none, increment.Digest{}, nil
	}
	// The compact revision itself may have no rows to wait for, as after a revision bump.
	if compacted, err := m.Compacted(ctx, revision-1); compacted || err != nil {
		return none, increment.Digest{}, err
	}
	watch, cancel := context.WithCancel(ctx)
	defer cancel()
	defer time.AfterFunc(requestTimeout, cancel).Stop() // on an idle cluster, a skipped revision shows only as silence
	trail, digest := none, increment.Digest{}
	err := m.Watch(watch, revision, func(b Batch) bool {
		end := slices.IndexFunc(b.Changes, func(c Change) bool { return c.Revision > revision })
		if end >= 0 {
			b = Batch{Changes: b.Changes[:end]}
		}
		for _, c := range b.Changes {
			digest.Add(c.Value)
		}
		trail = trail.Extend(b.Changes)
		return b.Partial
	})
	if errors.Is(err, rpctypes.ErrCompacted) || errors.Is(err, errSkipped) || err != nil && watch.Err() != nil && ctx.Err() == nil {
		return none, increment.Digest{}, nil
	}
	return trail, digest, err
}

// Confirm checks with one small read that the cluster still has the history of a trail. Errors: errDiverged, errUnconfirmed.
func (m *Member) Confirm(ctx context.Context, t Trail) error {
	ctx, cancel := client.WithStallTimeout(ctx, requestTimeout)
	defer cancel()
	err := m.confirm(ctx, t, t.Revision)
	if errors.Is(err, rpctypes.ErrCompacted) {
		err = m.confirm(ctx, t, 0) // some keys may not have changed since
	}
	if errors.Is(err, rpctypes.ErrFutureRev) {
		err = fmt.Errorf("%w: it is behind revision %d", errLostEnd, t.Revision)
	}
	if err != nil {
		return m.explain(ctx, "confirm the history", err)
	}
	return nil
}

// confirm reads at the trail's revision, or at the current one for 0.
func (m *Member) confirm(ctx context.Context, t Trail, at int64) error {
	var reads []client.Op
	for _, c := range t.rows {
		reads = append(reads, client.OpGet(string(c.key), client.WithRev(at)))
	}
	if len(reads) == 0 {
		reads = append(reads, client.OpGet(firstKey, client.WithCountOnly()))
	}
	found, err := m.readAll(ctx, reads)
	if err != nil {
		return err
	}
	if found[0].Header.GetRevision() < t.Revision {
		return rpctypes.ErrFutureRev
	}
	if err := m.checkCluster(found[0].Header); err != nil {
		return err
	}
	confirmed := t.Revision <= 1 // every history starts empty
	for i, c := range t.rows {
		kvs := found[i].Kvs
		if at == 0 && (len(kvs) == 0 || kvs[0].ModRevision > t.Revision) {
			continue
		}
		same := c.Tombstone == (len(kvs) == 0)
		if same && !c.Tombstone {
			row, err := kvs[0].MarshalVT()
			same = err == nil && bytes.Equal(row, c.Value)
		}
		if !same {
			kind := errDiverged
			if c.Revision == t.Revision {
				kind = errLostEnd
			}
			return fmt.Errorf("%w: it has other changes at revision %d", kind, c.Revision)
		}
		confirmed = true
	}
	if !confirmed {
		return errUnconfirmed
	}
	return nil
}

// readAll uses one transaction, unless the member rejects it for its length or, as old ones may, for a full database.
func (m *Member) readAll(ctx context.Context, reads []client.Op) ([]*pb.RangeResponse, error) {
	found := make([]*pb.RangeResponse, len(reads))
	r, err := m.client.Txn(ctx).Then(reads...).Commit()
	switch {
	case errors.Is(err, rpctypes.ErrTooManyOps), errors.Is(err, rpctypes.ErrNoSpace):
		for i, op := range reads {
			one, err := m.client.Do(ctx, op)
			if err != nil {
				return nil, err
			}
			found[i] = &pb.RangeResponse{Header: one.Get().Header, Kvs: one.Get().Kvs}
		}
		return found, nil
	case err != nil:
		return nil, err
	case len(r.Responses) != len(reads):
		return nil, fmt.Errorf("received %d responses to %d reads", len(r.Responses), len(reads))
	}
	for i, op := range r.Responses {
		found[i] = &pb.RangeResponse{Header: r.Header, Kvs: op.GetResponseRange().GetKvs()}
	}
	return found, nil
}
