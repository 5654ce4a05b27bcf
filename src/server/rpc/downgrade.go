package rpc

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "quoin.dev/api/etcdserverpb"
)

// errUnknownMethod is returned for an action that this version does not know.
var errUnknownMethod = status.Error(codes.Unknown, "etcdserver: unknown method")

// Downgrade validates, enables or cancels a downgrade to the previous version. The response carries the current cluster version.
func (s *maintenanceServer) Downgrade(ctx context.Context, r *pb.DowngradeRequest) (*pb.DowngradeResponse, error) {
	var cluster string
	var err error
	switch r.Action {
	case pb.DowngradeRequest_VALIDATE:
		cluster, err = s.m.Versions.ValidateDowngrade(ctx, r.Version)
	case pb.DowngradeRequest_ENABLE:
		cluster, err = s.m.Versions.EnableDowngrade(ctx, r.Version)
	case pb.DowngradeRequest_CANCEL:
		cluster, err = s.m.Versions.CancelDowngrade(ctx)
	default:
		return nil, errUnknownMethod
	}
	header, err := s.header(err)
	return reply(&pb.DowngradeResponse{Header: header, Version: cluster}, err)
}
