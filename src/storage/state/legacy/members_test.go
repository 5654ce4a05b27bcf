package legacy

import (
	"testing"

	. "github.com/onsi/gomega"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"quoin.dev/storage/backend"
	"quoin.dev/storage/state/membership"
)

type noRows struct{}

func (noRows) Put(backend.Bucket, []byte, []byte) {}
func (noRows) Delete(backend.Bucket, []byte)      {}

func TestMembersFollowTheLog(t *testing.T) {
	change := func(c *raftpb.ConfChange) *raftpb.Entry {
		data, _ := proto.Marshal(c)
		return &raftpb.Entry{Type: raftpb.EntryConfChange.Enum(), Data: data}
	}
	add := func(id uint64, url string, learner bool) *raftpb.Entry {
		return change(membership.AddChange(membership.Member{ID: id, PeerURLs: []string{url}, IsLearner: learner}))
	}
	options := membership.Options{MaxLearners: 5}
	stored := membership.New(noRows{}, options)
	stored.Seed([]membership.Member{{ID: 1, Name: "initial"}, {ID: 2, Name: "outdated", IsLearner: true}, {ID: 9, Name: "stale"}})
	log := []*raftpb.Entry{
		add(1, "a", false), {}, add(2, "b", true), add(3, "second learner", true), add(4, "a", false), change(membership.PromoteChange(2)),
		{Data: v2Put(1, "/0/members/2/attributes", `{"name":"published","clientURLs":["c"]}`)}, {Data: v2Put(2, "/1/key", "v")}, add(5, "d", true),
	}
	NewWithT(t).Expect(Members(membership.New(noRows{}, options), log, stored)).To(Equal([]membership.Member{
		{ID: 1, PeerURLs: []string{"a"}, Name: "initial"},
		{ID: 2, PeerURLs: []string{"b"}, Name: "published", ClientURLs: []string{"c"}},
		{ID: 5, PeerURLs: []string{"d"}, IsLearner: true},
	}))
}
