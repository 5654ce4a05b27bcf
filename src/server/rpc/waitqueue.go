package rpc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/mvccpb"

	"quoin.dev/server/internal/data/watch"
	"quoin.dev/server/member"
	"quoin.dev/storage/state/apply"
	"quoin.dev/storage/state/auth"
	"quoin.dev/storage/state/lease"
)

// waitQueue is the queue behind a lock or election: the keys under a name, ordered by create revision. Each waiter has the key
// name/LEASE, with the lease ID in hexadecimal. The key expires with the lease.
type waitQueue struct {
	kv   *kvServer
	name string
}

// waiter is a key in a waitQueue. Its create revision gives its position and distinguishes it from a recreated key.
type waiter struct {
	key      string
	revision int64
	lease    int64
	header   *pb.ResponseHeader // of the transaction that entered the queue
}

func (l waitQueue) prefix() []byte { return []byte(l.name + "/") }

// end returns the range end for prefix: "0" is the byte after "/".
func (l waitQueue) end() []byte { return []byte(l.name + "0") }

func (l waitQueue) member() *member.Member { return l.kv.m }

// openQueue returns the queue for a call that waits. The call outlasts its token, but not its permissions.
func (s *kvServer) openQueue(ctx context.Context, name []byte) (waitQueue, error) {
	who, err := s.caller(ctx)
	if err != nil {
		return waitQueue{}, withUnknownCode(toWire(err))
	}
	return waitQueue{s, string(name)}.as(who), nil
}

// as returns the queue with all its operations done on behalf of who.
func (l waitQueue) as(who auth.Identity) waitQueue {
	l.kv = new(*l.kv)
	l.kv.pinned = &who
	return l
}

// enter adds a waiter with the given lease and value. If the lease already has one, enter returns it unchanged, with its KeyValue.
func (l waitQueue) enter(ctx context.Context, lease int64, value []byte) (waiter, *mvccpb.KeyValue, error) {
	p := waiter{key: fmt.Sprintf("%s/%x", l.name, lease), lease: lease}
	r, err := l.kv.Txn(ctx, &pb.TxnRequest{
		Compare: []*pb.Compare{p.created(0)},
		Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte(p.key), Value: value, Lease: lease}}}},
		Failure: []*pb.RequestOp{{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: []byte(p.key)}}}},
	})
	if err != nil {
		return waiter{}, nil, err
	}
	p.header = r.Header
	if p.revision = r.Header.Revision; r.Succeeded {
		return p, nil, nil
	}
	held := r.Responses[0].GetResponseRange().Kvs[0]
	p.revision = held.CreateRevision
	return p, held, nil
}

// created returns a comparison of the waiter's create revision. Revision 0 means that the key does not exist.
func (p waiter) created(revision int64) *pb.Compare {
	return &pb.Compare{
		Key: []byte(p.key), Target: pb.Compare_CREATE, Result: pb.Compare_EQUAL,
		TargetUnion: &pb.Compare_CreateRevision{CreateRevision: revision},
	}
}

// mayHold authorizes what the waiter has done to enter the queue.
func (p waiter) mayHold(v *auth.View, who auth.Identity) error {
	return v.Write(who, []byte(p.key), nil)
}

// mayWait authorizes the waiter's watch of its predecessor.
func (p waiter) mayWait(v *auth.View, who auth.Identity, key, end []byte) error {
	return cmp.Or(v.Read(who, key, end), p.mayHold(v, who))
}

// await blocks until p is first in the queue and returns the header of the read that showed it. holds is false if p's key has
// been deleted by then. On error, await removes p from the queue.
func (l waitQueue) await(ctx context.Context, p waiter) (header *pb.ResponseHeader, holds bool, err error) {
	defer func() {
		if err != nil {
			l.abandon(ctx, p)
		}
	}()
	for {
		// Read the waiter and its predecessor at one revision.
		r, err := l.kv.Txn(ctx, &pb.TxnRequest{
			Compare: []*pb.Compare{p.created(p.revision)},
			Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{
				Key: l.prefix(), RangeEnd: l.end(), MaxCreateRevision: p.revision - 1, Limit: 1, KeysOnly: true,
				SortOrder: pb.RangeRequest_DESCEND, SortTarget: pb.RangeRequest_CREATE,
			}}}},
		})
		switch {
		case err != nil:
			return nil, false, err
		case !r.Succeeded:
			return r.Header, false, nil
		}
		front := r.Responses[0].GetResponseRange().Kvs
		if len(front) == 0 {
			who, err := l.kv.caller(ctx)
			if err == nil {
				err = l.kv.recheck(ctx, who, p.mayHold)
			}
			return r.Header, err == nil, toWire(err)
		}
		err = l.watch(ctx, front[0].Key, nil, r.Header.Revision+1, p.mayWait, func(e *mvccpb.Event) (bool, error) {
			return e.Type == mvccpb.Event_DELETE, nil
		})
		if err != nil && !errors.Is(err, errWatchCompacted) {
			return nil, false, err
		}
	}
}

// abandonTimeout bounds the removal of a waiter whose caller has given up.
const abandonTimeout = 5 * time.Second

// abandon calls leave even if ctx is cancelled. If that fails, the key expires with its lease. It acts as root: the caller was
// allowed to create the key, and must not block the queue with it after losing that permission.
func (l waitQueue) abandon(ctx context.Context, p waiter) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abandonTimeout)
	defer cancel()
	_, _ = l.as(auth.Identity{User: auth.Root, Certificate: true}).leave(ctx, p)
}

// leave deletes the waiter's key, unless it has been recreated.
func (l waitQueue) leave(ctx context.Context, p waiter) (*pb.TxnResponse, error) {
	return l.kv.Txn(ctx, &pb.TxnRequest{
		Compare: []*pb.Compare{p.created(p.revision)},
		Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: &pb.DeleteRangeRequest{Key: []byte(p.key)}}}},
	})
}

// first returns the key at the head of the queue, or nil if the queue is empty.
func (l waitQueue) first(ctx context.Context) (*mvccpb.KeyValue, *pb.ResponseHeader, error) {
	r, err := l.kv.Range(ctx, &pb.RangeRequest{
		Key: l.prefix(), RangeEnd: l.end(), Limit: 1, SortOrder: pb.RangeRequest_ASCEND, SortTarget: pb.RangeRequest_CREATE,
	})
	if err != nil || len(r.Kvs) == 0 {
		return nil, r.GetHeader(), err
	}
	return r.Kvs[0], r.Header, nil
}

// errWatchCompacted means that the start revision of a watch is compacted. The caller reads the queue again.
var errWatchCompacted = errors.New("mvcc: the watch begins at a compacted revision")

// watch calls fn for every event in [key, end), starting at revision from, until fn returns true or an error. It fails
// as soon as allowed does.
func (l waitQueue) watch(
	ctx context.Context, key, end []byte, from int64, allowed watchRule, fn func(*mvccpb.Event) (enough bool, err error),
) error {
	who, err := l.kv.caller(ctx)
	if err != nil {
		return toWire(err)
	}
	if err := holdOf(ctx).Park(); err != nil {
		return toWire(err)
	}
	stream := l.member().Store.Watches.NewStream()
	defer stream.Close()
	ctx, untrust := l.member().Health.WhileServing(ctx)
	defer untrust()
	guard := l.kv.guardWatches(ctx, stream, allowed)
	defer guard.close()
	guard.authorized(who)
	err = l.member().Read(func(s *apply.State) error {
		return stream.Watch(watch.Options{Key: key, End: end, Start: from}, s.KV.Revision(), s.KV.CompactRevision())
	})
	if err != nil {
		return err
	}
	for {
		r, err := stream.Next(ctx, nil)
		switch {
		case err != nil:
			return toWire(err)
		case r.CompactRevision != 0:
			return errWatchCompacted
		case r.Canceled:
			return toWire(auth.ErrPermissionDenied)
		}
		for _, frame := range r.Frames {
			_, _, n := protowire.ConsumeTag(frame)
			body, _ := protowire.ConsumeBytes(frame[n:])
			e := new(mvccpb.Event)
			if err := e.UnmarshalVT(body); err != nil {
				return err
			}
			if enough, err := fn(e); err != nil || enough {
				return err
			}
		}
	}
}

// withUnknownCode converts err to the form that the lock and election services return: the same message with code Unknown. It
// leaves cancellations and exceeded deadlines unchanged.
func withUnknownCode(err error) error {
	s, ok := status.FromError(err)
	if err == nil || !ok || s.Code() == codes.Canceled || s.Code() == codes.DeadlineExceeded {
		return err
	}
	return status.Error(codes.Unknown, s.Message())
}

// callTTL is the TTL, in seconds, of a lease granted for one call. The lease is renewed while the call runs, so the lock or
// leadership expires at most this long after the call returns.
const callTTL = 60

// withLease calls fn with lease id. If id is 0, it grants a lease for the call.
func (l waitQueue) withLease(ctx context.Context, id int64, fn func(id int64) error) error {
	if id != 0 {
		return fn(id)
	}
	who, err := l.kv.caller(ctx)
	if err == nil {
		err = l.member().Access.Permit(ctx, who, (*auth.View).Anyone)
	}
	if err != nil {
		return toWire(err)
	}
	granted, err := l.member().LeaseGrant(ctx, who, &pb.LeaseGrantRequest{TTL: callTTL})
	if err != nil {
		return toWire(err)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		ticker := time.NewTicker(callTTL * time.Second / 3)
		defer ticker.Stop()
		for {
			select {
			case <-ticker.C:
				// If a renewal fails, the next one still comes before the lease expires.
				_, _ = l.member().Leases.Renew(ctx, lease.ID(granted.ID))
			case <-ctx.Done():
				return
			}
		}
	}()
	return fn(granted.ID)
}
