package applier

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	pb "quoin.dev/api/etcdserverpb"
)

// The state keeps these names. An alias would keep the whole buffer in which the entry arrived.
func TestNamesDoNotAliasTheEntry(t *testing.T) {
	for _, want := range []*pb.InternalRaftRequest{
		{Authenticate: &pb.InternalAuthenticateRequest{Name: "user"}},
		{AuthUserGrantRole: &pb.AuthUserGrantRoleRequest{User: "user", Role: "role"}},
	} {
		data, err := want.MarshalVT()
		if err != nil {
			t.Fatal(err)
		}
		got := new(Applier).requestOf(&raftpb.Entry{Data: data})
		clear(data)
		if !proto.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
}
