package apply

import (
	"bytes"
	"cmp"
	"context"
	"errors"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/mvccpb"

	"quoin.dev/storage/mvcc"
)

// Reader reads ranges from the state that comparisons are evaluated against.
type Reader interface {
	Range(ctx context.Context, key, end []byte, o mvcc.RangeOptions, emit func([]byte) error) (mvcc.RangeInfo, error)
}

// allHold reports whether every comparison holds. It returns true for an empty list.
func allHold(ctx context.Context, reader Reader, limiter mvcc.Limiter, comparisons []*pb.Compare) (bool, error) {
	for _, c := range comparisons {
		ok, err := holds(ctx, reader, limiter, c)
		if err != nil || !ok {
			return false, err
		}
	}
	return true, nil
}

// errDoesNotHold ends the range of a comparison at the first key that fails it.
var errDoesNotHold = errors.New("the comparison does not hold")

// holds reports whether c holds for every key of its range. A range without keys counts as one key that does not exist.
func holds(ctx context.Context, reader Reader, limiter mvcc.Limiter, c *pb.Compare) (bool, error) {
	found := false
	o := mvcc.RangeOptions{KeysOnly: c.Target != pb.Compare_VALUE, NoCount: true, Transient: true, Limiter: limiter}
	_, err := reader.Range(ctx, c.Key, c.RangeEnd, o, func(encoded []byte) error {
		var kv mvccpb.KeyValue
		if err := kv.UnmarshalVTUnsafe(encoded); err != nil {
			return undecodable(err)
		}
		if found = true; !holdsFor(c, &kv) {
			return errDoesNotHold
		}
		return nil
	})
	switch {
	case errors.Is(err, errDoesNotHold):
		return false, nil
	case err != nil:
		return false, err
	}
	if !found {
		// A key that does not exist has version, revisions and lease zero, and no value at all.
		return c.Target != pb.Compare_VALUE && holdsFor(c, new(mvccpb.KeyValue)), nil
	}
	return true, nil
}

func holdsFor(c *pb.Compare, kv *mvccpb.KeyValue) bool {
	var order int
	switch c.Target {
	case pb.Compare_VALUE:
		order = bytes.Compare(kv.Value, c.GetValue())
	case pb.Compare_CREATE:
		order = cmp.Compare(kv.CreateRevision, c.GetCreateRevision())
	case pb.Compare_MOD:
		order = cmp.Compare(kv.ModRevision, c.GetModRevision())
	case pb.Compare_VERSION:
		order = cmp.Compare(kv.Version, c.GetVersion())
	case pb.Compare_LEASE:
		order = cmp.Compare(kv.Lease, c.GetLease())
	}
	switch c.Result {
	case pb.Compare_EQUAL:
		return order == 0
	case pb.Compare_NOT_EQUAL:
		return order != 0
	case pb.Compare_GREATER:
		return order > 0
	case pb.Compare_LESS:
		return order < 0
	}
	return true
}
