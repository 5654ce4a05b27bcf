package member

import (
	"fmt"
	"net/http"
	"testing"

	. "github.com/onsi/gomega"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/membershippb"

	"quoin.dev/server/internal/legacy"
	"quoin.dev/server/raftnode"
)

func TestMemberThatDiffersDoesNotBlockTheMajority(t *testing.T) {
	t.Parallel()
	for leader := range 2 {
		runSimulated(t, fmt.Sprint("leader ", leader), func(t *testing.T) {
			w := NewWithT(t)
			c := newTrio(t, nil)
			c.start(t, 0, 1, 2)
			c.makeLeader(t, leader)
			c.diverge(t, 0)
			c.members[1].compact(t, 3)
			w.Eventually(c.members[0].ServesKeys, soon).Should(MatchError(ErrDiffers))
			w.Consistently(c.members[1].Alarms, never).Should(BeEmpty())
			c.members[1].put(t, "k", "written")
			c.stopAll()
			c.launch(t, 0)
			w.Expect(c.members[0].ServesKeys()).To(MatchError(ErrUnconfirmed), "a restart is no evidence")
		})
	}
}

// Only the leader runs the periodic comparison.
func TestAlarmIsForMembersThatKeepServing(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := newTrio(t, nil)
		c.start(t, 0, 1, 2)
		c.makeLeader(t, 1)
		c.diverge(t, 0)
		victim, leader, healthy := c.members[0], c.members[1], c.members[2]
		w.Expect(leader.fencesItself(t.Context(), healthy.id)).To(BeFalse())
		w.Expect(healthy.ServesKeys()).To(Succeed())

		noError(t, leader.raiseCorrupt(t.Context(), victim.id))
		w.Expect(victim.ServesKeys()).To(MatchError(ErrDiffers))
		w.Expect(leader.Alarms()).To(BeEmpty())

		c.putProxyBefore(0, http.StatusNotFound, func(r *http.Request) bool { return r.URL.Path == recheckPath })
		noError(t, leader.raiseCorrupt(t.Context(), victim.id))
		noError(t, leader.raiseCorrupt(t.Context(), 0))
		w.Expect(leader.Alarms()).To(HaveLen(2))
	})
}

// proposeNestedPut commits an entry that only early etcd releases apply: a nested put during a NOSPACE alarm.
func (m *Member) proposeNestedPut(t *testing.T) {
	m.awaitVersion(t, "3.7.0")
	noError(t, m.do(t, &pb.InternalRaftRequest{ClusterVersionSet: &membershippb.ClusterVersionSetRequest{Ver: legacy.Etcd35}}))
	noError(t, m.raise(t.Context(), m.id, pb.AlarmType_NOSPACE))
	put := &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte("nested"), Value: []byte("applied")}}}
	nested := &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: &pb.TxnRequest{Success: []*pb.RequestOp{put}}}}
	data, err := (&pb.InternalRaftRequest{Txn: &pb.TxnRequest{Success: []*pb.RequestOp{nested}}}).MarshalVT()
	noError(t, err)
	noError(t, m.node.Propose(raftnode.Proposal{Data: data}))
	noError(t, m.do(t, &pb.InternalRaftRequest{Alarm: &pb.AlarmRequest{}})) // follows it in the log
}

func TestEntryThatOnlyEtcdAllows(t *testing.T) {
	t.Parallel()
	const outvoted = "outvoted"
	for name, test := range map[string]struct{ sees, want [3]string }{
		"lax peers":               {[3]string{"3.5.32", "3.5.32", "3.5.32"}, [3]string{"applied", "applied", "applied"}},
		"strict peers":            {sees: [3]string{"3.5.33", "3.5.33", "3.5.33"}},
		"no etcd peers":           {},
		"etcd has left meanwhile": {[3]string{"", "3.5.32", "3.5.32"}, [3]string{outvoted, "applied", "applied"}},
	} {
		runSimulated(t, name, func(t *testing.T) {
			w := NewWithT(t)
			c := newTrio(t, nil)
			c.start(t, 0, 1, 2)
			for i, release := range test.sees {
				c.members[i].arbiter.Release = func(uint64) (string, bool) { return release, true }
			}
			c.members[1].proposeNestedPut(t)
			for i, want := range test.want {
				if err := c.members[i].ReadIndex(t.Context()); want == outvoted {
					w.Expect(err).To(MatchError(ErrDiffers), "the very first read fails")
				} else {
					noError(t, err)
					w.Expect(c.members[i].get(t, "nested")).To(Equal(want))
				}
			}
		})
	}
}
