package membership_test

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"quoin.dev/storage/backend"
	"quoin.dev/storage/schema"
	"quoin.dev/storage/state/membership"
)

// database is rows with the configuration of raft beside them.
type database struct {
	rows
	confState *raftpb.ConfState
}

func (d database) Applied() (backend.Applied, error) {
	return backend.Applied{ConfState: d.confState}, nil
}

// Who is a learner is what raft says, in memory and in the rows; a member that raft does not know keeps what its row says.
func TestRolesAreThoseOfRaft(t *testing.T) {
	stored := rows{}
	for _, m := range []membership.Member{member(1, "http://1"), learner(2, "http://2"), member(3, "http://3"), learner(4, "http://4"), learner(5, "http://5")} {
		schema.PutMember(stored, m)
	}
	raft := &raftpb.ConfState{Voters: []uint64{1, 2}, Learners: []uint64{3, 4}}
	for _, from := range []schema.Reader{database{stored, raft}, stored} { // the second time the rows alone are right
		c, err := membership.Load(from, stored, options)
		if err != nil {
			t.Fatal(err)
		}
		for id, want := range map[uint64]bool{1: false, 2: false, 3: true, 4: true, 5: true} {
			if c.IsLearner(id) != want {
				t.Errorf("%T: member %d is a learner: %v, want %v", from, id, !want, want)
			}
		}
	}
}
