package rpc

import (
	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/api/usagepb"
)

// learnerServes reports whether a learner serves a request. It serves only Status, Usage, Repair and serializable ranges. Clients must
// use another member for everything else.
func learnerServes(request any) bool {
	switch r := request.(type) {
	case *pb.RangeRequest:
		return r.Serializable
	case *pb.StatusRequest, *usagepb.TopRequest, *usagepb.SpaceRequest, *usagepb.SettingsRequest, *usagepb.ProfileRequest,
		*usagepb.AcknowledgeRequest:
		return true
	}
	return false
}

// learnerGuard rejects requests that a learner does not serve. It runs before any other check.
type learnerGuard struct{ IsLearner func() bool }

// check admits a unary request.
func (g learnerGuard) check(request any) error {
	if g.IsLearner() && !learnerServes(request) {
		return rpctypes.ErrGRPCNotSupportedForLearner
	}
	return nil
}

// checkStream admits a stream. Snapshot is the only one that a learner serves.
func (g learnerGuard) checkStream(method string) error {
	if g.IsLearner() && method != pb.Maintenance_Snapshot_FullMethodName {
		return rpctypes.ErrGRPCNotSupportedForLearner
	}
	return nil
}
