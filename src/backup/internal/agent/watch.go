package agent

import (
	"context"
	"errors"
	"fmt"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/mvccpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/backup/internal/increment"
	"quoin.dev/client"
)

// A Change is a row of the member's database, as a watch shows it.
type Change struct {
	increment.Row
	Lease int64
	key   []byte
}

// A Batch is one message of a watch, of about 2 MiB at most.
type Batch struct {
	Changes []Change
	// Partial means that the last revision may continue in the next batch.
	Partial bool
}

// errSkipped means that a watch left out a revision. etcd before 3.5.16 does that for deletions at the compact revision.
var errSkipped = errors.New("the watch skipped a revision")

// Watch passes every change from a revision on to fn, until fn returns false.
func (m *Member) Watch(ctx context.Context, from int64, fn func(Batch) bool) error {
	ctx, cancel := context.WithCancel(client.WithRequireLeader(ctx))
	defer cancel()
	if err := m.watch(ctx, from, fn); err != nil {
		return m.explain(ctx, "watch", err)
	}
	return nil
}

func (m *Member) watch(ctx context.Context, next int64, fn func(Batch) bool) error {
	stream, err := pb.NewWatchClient(m.client.ActiveConnection()).Watch(ctx)
	if err != nil {
		return err
	}
	_ = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{
		Key: []byte(firstKey), RangeEnd: []byte(firstKey), StartRevision: next, Fragment: true,
	}}}) // Recv reports errors
	for open := false; ; { // whether revision next-1 may get more events
		r, err := stream.Recv()
		switch {
		case err != nil:
			return err
		case r.CompactRevision != 0:
			return rpctypes.ErrCompacted
		case r.Canceled:
			return fmt.Errorf("canceled: %s", r.CancelReason)
		case len(r.Events) == 0:
			continue
		}
		if err := m.checkCluster(r.Header); err != nil {
			return err
		}
		b := Batch{Changes: make([]Change, len(r.Events)), Partial: r.Fragment}
		for i, e := range r.Events {
			if revision := e.Kv.GetModRevision(); revision == next {
				next, open = next+1, true
			} else if revision != next-1 || !open {
				return fmt.Errorf("%w: expected %d, found %d", errSkipped, next, revision)
			}
			if b.Changes[i], err = changeOf(e); err != nil {
				return err
			}
		}
		if open = r.Fragment; !fn(b) {
			return nil
		}
	}
}

// changeOf encodes an event with the same bytes as the member's row, which the hash covers.
func changeOf(e *mvccpb.Event) (c Change, err error) {
	kv := e.Kv
	c.Revision, c.Tombstone, c.Lease, c.key = kv.ModRevision, e.Type == mvccpb.Event_DELETE, kv.Lease, kv.Key
	if c.Tombstone {
		kv = &mvccpb.KeyValue{Key: kv.Key}
	}
	c.Value, err = kv.MarshalVT()
	return c, err
}
