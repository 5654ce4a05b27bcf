package apply

import (
	"context"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/storage/mvcc"
)

// OnlyReads reports whether all operations of a transaction are ranges, so that it can be served without the log. A transaction
// with a nested transaction always goes through the log.
func OnlyReads(r *pb.TxnRequest) bool {
	for _, ops := range [][]*pb.RequestOp{r.Success, r.Failure} {
		for _, op := range ops {
			if op.GetRequestRange() == nil {
				return false
			}
		}
	}
	return true
}

// OnlySerializable reports whether a read-only transaction has ranges and all of them are serializable.
func OnlySerializable(r *pb.TxnRequest) bool {
	for _, ops := range [][]*pb.RequestOp{r.Success, r.Failure} {
		for _, op := range ops {
			if !op.GetRequestRange().GetSerializable() {
				return false
			}
		}
	}
	return len(r.Success)+len(r.Failure) > 0
}

// ReadTxn serves a transaction for which OnlyReads is true. The whole transaction sees one revision. It evaluates only the comparisons,
// within the bounds of limiter, which may be nil, and defers all ranges. Unless it fails, the caller must release them.
func (s *State) ReadTxn(ctx context.Context, r *pb.TxnRequest, limiter mvcc.Limiter) (*pb.TxnResponse, *Reads, error) {
	pin := s.KV.Pin()
	reads := &Reads{pins: []*mvcc.Pin{pin}}
	succeeded, err := allHold(ctx, pin, limiter, r.Compare)
	if err != nil {
		reads.Release()
		return nil, nil, err
	}
	response := &pb.TxnResponse{Header: &pb.ResponseHeader{Revision: pin.Revision()}, Succeeded: succeeded}
	for _, op := range branch(r, succeeded) {
		request := op.GetRequestRange()
		if err := checkRevision(request.Revision, pin.Revision(), s.KV.CompactRevision()); err != nil {
			reads.Release()
			return nil, nil, err
		}
		ranged := &pb.RangeResponse{Header: &pb.ResponseHeader{Revision: pin.Revision()}}
		response.Responses = append(response.Responses, &pb.ResponseOp{Response: &pb.ResponseOp_ResponseRange{ResponseRange: ranged}})
		reads.List = append(reads.List, Read{Response: ranged, pin: pin, key: request.Key, end: request.RangeEnd, options: RangeOptions(request)})
	}
	return response, reads, nil
}
