package rpc

import (
	"context"
	"errors"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/internal/limits/budget"
	"quoin.dev/server/internal/request/proposal"
	"quoin.dev/server/member"
	"quoin.dev/storage/mvcc"
	"quoin.dev/storage/state/apply"
	"quoin.dev/storage/state/auth"
)

// serveTxn serves read-only transactions locally and sends all others through the log.
func (s *kvServer) serveTxn(ctx context.Context, hold *budget.Hold, r *pb.TxnRequest) (response, error) {
	if err := validateTxn(r, int(s.m.Config.Limits.MaxTxnOps)); err != nil {
		return nil, err
	}
	if !apply.OnlyReads(r) {
		return s.write(ctx, hold, &pb.InternalRaftRequest{Txn: r}, txnRows(r))
	}
	begun := time.Now()
	reply, err := s.readTxn(ctx, hold, r)
	s.m.Meter.Requests.Observe(member.KindReadonlyTxn, err == nil, time.Since(begun))
	return reply, toWire(err)
}

func (s *kvServer) serveDelete(ctx context.Context, hold *budget.Hold, r *pb.DeleteRangeRequest) (response, error) {
	if err := validateDelete(r); err != nil {
		return nil, err
	}
	return s.write(ctx, hold, &pb.InternalRaftRequest{DeleteRange: r}, deleteRows(r))
}

func (s *kvServer) readTxn(ctx context.Context, hold *budget.Hold, r *pb.TxnRequest) (response, error) {
	if err := s.beforeRead(ctx, apply.OnlySerializable(r)); err != nil {
		return nil, err
	}
	who, err := s.caller(ctx)
	if err == nil {
		err = s.m.Store.Auth.View().Txn(who, r)
	}
	if err != nil {
		return nil, err
	}
	// Each step evaluates the comparisons again, so that no revision stays pinned while the read waits.
	read, reply := s.newRead(ctx, hold), new(outlinedReply)
	err = read.do(func(state *apply.State) (mvcc.Cost, error) {
		_, reads, err := state.ReadTxn(ctx, r, read)
		if err != nil {
			return mvcc.Cost{}, err
		}
		defer reads.Release()
		return reads.Measure(ctx, state, read, hold.MaxBytes())
	}, func(state *apply.State) error {
		outline, reads, err := state.ReadTxn(ctx, r, read)
		if err != nil {
			return err
		}
		defer reads.Release()
		s.m.FillHeader(outline.Header)
		return reply.build(read, state, outline, reads)
	})
	if refused := s.mayShow(ctx, who, func(v *auth.View, who auth.Identity) error { return v.Txn(who, r) }); refused != nil {
		err = refused
	}
	if err != nil {
		reply.free()
		return nil, err
	}
	return reply, nil
}

// fewRows is how many key-values a write may return without being measured first. Kubernetes' transactions return one, and those of
// locks two.
const fewRows = 2

// txnRows returns the most key-values that a transaction can return, or any number above fewRows if that is more.
func txnRows(r *pb.TxnRequest) int { return max(opsRows(r.Success), opsRows(r.Failure)) }

func opsRows(ops []*pb.RequestOp) (rows int) {
	for _, op := range ops {
		switch r := op.GetRequestRange(); {
		case r.GetCountOnly():
		case len(r.GetRangeEnd()) > 0 && r.Limit != 1:
			rows += fewRows + 1
		case r != nil, op.GetRequestPut().GetPrevKv():
			rows++
		case op.GetRequestDeleteRange() != nil:
			rows += deleteRows(op.GetRequestDeleteRange())
		case op.GetRequestTxn() != nil:
			rows += txnRows(op.GetRequestTxn())
		}
	}
	return rows
}

// deleteRows is like txnRows for a delete.
func deleteRows(r *pb.DeleteRangeRequest) int {
	switch {
	case !r.PrevKv:
		return 0
	case len(r.RangeEnd) == 0:
		return 1
	}
	return fewRows + 1
}

// write sends a transaction or a delete through the log. The apply loop leaves its large reads to this goroutine. rows is the result
// of txnRows or deleteRows.
func (s *kvServer) write(ctx context.Context, hold *budget.Hold, r *pb.InternalRaftRequest, rows int) (response, error) {
	var read *read
	if rows > fewRows && hold != nil {
		read = s.newRead(ctx, hold)
		if err := s.prepareWrite(read, r); err != nil {
			return nil, toWire(err)
		}
	}
	result, err := s.propose(proposal.DeferReads(ctx), r)
	if err != nil {
		return nil, toWire(err)
	}
	outline := result.Response.(response)
	s.m.FillHeader(outline.GetHeader())
	if result.Reads == nil {
		return outline, nil
	}
	defer result.Reads.Release()
	if read == nil {
		read = s.newRead(ctx, hold)
	}
	reply := new(outlinedReply)
	err = read.do(func(state *apply.State) (mvcc.Cost, error) {
		return result.Reads.Measure(ctx, state, read, hold.MaxBytes())
	}, func(state *apply.State) error {
		return reply.build(read, state, outline, result.Reads)
	})
	if err != nil {
		reply.free()
		return nil, appliedWithout(outline.GetHeader().GetRevision(), err)
	}
	return reply, nil
}

// prepareWrite waits for the memory of the response before anything is written, and refuses a response that can never fit. The
// state may change before the request is applied, so the response can still turn out larger.
func (s *kvServer) prepareWrite(read *read, r *pb.InternalRaftRequest) error {
	// An estimate reveals sizes and the results of comparisons. Proposing the request reports why it is not allowed.
	if who, err := s.caller(read.ctx); err != nil || s.m.Store.Auth.View().Decide(who, r, s.m.Access) != nil {
		return nil
	}
	estimate := func(state *apply.State) (mvcc.Cost, error) {
		return state.Estimate(read.ctx, r, read, read.hold.MaxBytes())
	}
	cost, err := read.measure(estimate)
	if err != nil || cost.Bytes+cost.WorkBytes > read.hold.SmallBytes() {
		// Do not queue or refuse a request because this member lags.
		if err = s.m.ReadIndex(read.ctx); err == nil {
			cost, err = read.measure(estimate)
		}
	}
	if err != nil {
		return err
	}
	return read.prepare(cost)
}

// appliedWithout returns the error for a write whose response could not be built. Its text differs from every error that means a
// refusal, so that no client repeats the write.
func appliedWithout(revision int64, cause error) error {
	s := status.Convert(toWire(cause))
	code := s.Code()
	if errors.Is(cause, apply.ErrStateReplaced) {
		code = codes.Unavailable
	}
	return status.Errorf(code, "etcdserver: the request was applied at revision %d, but its response could not be built: %s",
		revision, strings.TrimPrefix(s.Message(), "etcdserver: "))
}
