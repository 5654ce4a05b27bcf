package mockserver

import (
	"context"

	pb "quoin.dev/api/etcdserverpb"
)

// kv implements the KV service with empty responses.
type kv struct{ pb.UnimplementedKVServer }

// header returns an empty header. Members always send one, so programs do not check it for nil.
func header() *pb.ResponseHeader { return &pb.ResponseHeader{} }

func (kv) Range(context.Context, *pb.RangeRequest) (*pb.RangeResponse, error) {
	return &pb.RangeResponse{Header: header()}, nil
}

func (kv) RangeStream(_ *pb.RangeRequest, s pb.KV_RangeStreamServer) error {
	return s.Send(&pb.RangeStreamResponse{RangeResponse: &pb.RangeResponse{Header: header()}})
}

func (kv) Put(context.Context, *pb.PutRequest) (*pb.PutResponse, error) {
	return &pb.PutResponse{Header: header()}, nil
}

func (kv) DeleteRange(context.Context, *pb.DeleteRangeRequest) (*pb.DeleteRangeResponse, error) {
	return &pb.DeleteRangeResponse{Header: header()}, nil
}

func (kv) Txn(context.Context, *pb.TxnRequest) (*pb.TxnResponse, error) {
	return &pb.TxnResponse{Header: header()}, nil
}

func (kv) Compact(context.Context, *pb.CompactionRequest) (*pb.CompactionResponse, error) {
	return &pb.CompactionResponse{Header: header()}, nil
}

// lease implements the Lease service with empty responses.
type lease struct{ pb.UnimplementedLeaseServer }

func (lease) LeaseGrant(context.Context, *pb.LeaseGrantRequest) (*pb.LeaseGrantResponse, error) {
	return &pb.LeaseGrantResponse{Header: header()}, nil
}

func (lease) LeaseRevoke(context.Context, *pb.LeaseRevokeRequest) (*pb.LeaseRevokeResponse, error) {
	return &pb.LeaseRevokeResponse{Header: header()}, nil
}

func (lease) LeaseTimeToLive(context.Context, *pb.LeaseTimeToLiveRequest) (*pb.LeaseTimeToLiveResponse, error) {
	return &pb.LeaseTimeToLiveResponse{Header: header()}, nil
}

func (lease) LeaseLeases(context.Context, *pb.LeaseLeasesRequest) (*pb.LeaseLeasesResponse, error) {
	return &pb.LeaseLeasesResponse{Header: header()}, nil
}

// LeaseKeepAlive never responds, so the client considers its lease expired after the TTL.
func (lease) LeaseKeepAlive(s pb.Lease_LeaseKeepAliveServer) error {
	<-s.Context().Done()
	return s.Context().Err()
}
