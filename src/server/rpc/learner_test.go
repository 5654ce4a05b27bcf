package rpc

import (
	"testing"

	. "github.com/onsi/gomega"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/api/usagepb"
)

func TestWhatALearnerServes(t *testing.T) {
	w := NewWithT(t)
	for _, c := range []struct {
		request any
		served  bool
	}{
		{&pb.RangeRequest{Key: key, Serializable: true}, true},
		{&pb.RangeRequest{Serializable: true}, true}, // what is wrong with it is for the handler to say
		{&pb.RangeRequest{Key: key}, false},
		{&pb.StatusRequest{}, true},
		{&usagepb.TopRequest{}, true},
		{&usagepb.SpaceRequest{}, true},
		{&usagepb.SettingsRequest{}, true},
		{&usagepb.ProfileRequest{}, true},
		{&pb.PutRequest{Key: key}, false},
		{&pb.PutRequest{}, false},
		{&pb.DeleteRangeRequest{Key: key}, false},
		{txn(op(&pb.RangeRequest{Key: key, Serializable: true})), false},
		{&pb.CompactionRequest{Revision: 1}, false},
		{&pb.MemberListRequest{}, false},
		{&pb.AlarmRequest{}, false},
		{&pb.HashRequest{}, false},
		{&pb.HashKVRequest{}, false},
		{&healthpb.HealthCheckRequest{}, false},
	} {
		for _, learner := range []bool{true, false} {
			guard := learnerGuard{func() bool { return learner }}
			err := guard.check(c.request)
			if c.served || !learner {
				w.Expect(err).NotTo(HaveOccurred(), "%T", c.request)
			} else {
				w.Expect(err).To(BeIdenticalTo(rpctypes.ErrGRPCNotSupportedForLearner), "%T", c.request)
			}
		}
	}
	for method, served := range map[string]bool{pb.Maintenance_Snapshot_FullMethodName: true, pb.KV_RangeStream_FullMethodName: false, pb.Watch_Watch_FullMethodName: false, healthpb.Health_Watch_FullMethodName: false} {
		guard := learnerGuard{func() bool { return true }}
		err := guard.checkStream(method)
		w.Expect(err == nil).To(Equal(served), method)
	}
}
