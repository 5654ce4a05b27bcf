package rpc

import (
	"errors"
	"testing"

	. "github.com/onsi/gomega"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/usagepb"
	"quoin.dev/api/v3lockpb"
)

func TestClientsOfAnotherClusterAreSentBack(t *testing.T) {
	w := NewWithT(t)
	var reason error
	g := founderGuard{func() error { return reason }}
	call := func(method string) codes.Code {
		return status.Code(g.check(method))
	}
	w.Expect(call(pb.KV_Range_FullMethodName)).To(Equal(codes.OK))
	w.Expect(call(pb.Watch_Watch_FullMethodName)).To(Equal(codes.OK))
	reason = errors.New("the neighbours run as another cluster")
	w.Expect(call(pb.KV_Range_FullMethodName)).To(Equal(codes.Unavailable))
	w.Expect(call(v3lockpb.Lock_Lock_FullMethodName)).To(Equal(codes.Unavailable))
	w.Expect(call(pb.Watch_Watch_FullMethodName)).To(Equal(codes.Unavailable))
	w.Expect(call(pb.Maintenance_Status_FullMethodName)).To(Equal(codes.OK))
	w.Expect(call(usagepb.Usage_Top_FullMethodName)).To(Equal(codes.OK))
	w.Expect(call(pb.Cluster_MemberList_FullMethodName)).To(Equal(codes.OK))
}
