package rpc

import (
	"context"

	pb "quoin.dev/api/etcdserverpb"
)

// MoveLeader returns once the target is the leader. Its response has no header.
func (s *maintenanceServer) MoveLeader(ctx context.Context, r *pb.MoveLeaderRequest) (*pb.MoveLeaderResponse, error) {
	if err := s.m.Leadership.Move(ctx, r.TargetID); err != nil {
		return nil, toWire(err)
	}
	return &pb.MoveLeaderResponse{}, nil
}
