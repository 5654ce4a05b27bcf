package member

import (
	"errors"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/membershippb"

	"quoin.dev/server/errs"
	"quoin.dev/server/internal/base/health"
	"quoin.dev/server/internal/consensus/raftnode"
	"quoin.dev/server/internal/data/lineage"
	"quoin.dev/storage/mvcc"
	"quoin.dev/storage/state/auth"
	"quoin.dev/storage/state/legacy"
)

// What a member takes its peers for.
const (
	seesQuoin  = ""
	seesLax    = "3.5.27"
	seesStrict = "3.5.36"
)

// startMixed starts a cluster at version 3.5 in which each member takes its peers for a release.
func startMixed(t *testing.T, sees ...string) *trio {
	c := newTrio(t, nil)
	c.start(t, 0, 1, 2)
	for i, m := range c.members {
		m.awaitVersion(t, "3.7.0")
		noError(t, m.Arbiter.CompareFirst(t.Context()))
		m.mixed.Release = func(uint64) string { return sees[i] }
	}
	c.makeLeader(t, 1)
	noError(t, c.members[1].do(t, &pb.InternalRaftRequest{ClusterVersionSet: &membershippb.ClusterVersionSetRequest{Ver: legacy.Etcd35}}))
	return c
}

// commitUnchecked appends a request to the log as etcd does, without checking it first.
func (m *Member) commitUnchecked(t *testing.T, r *pb.InternalRaftRequest) {
	data, err := r.MarshalVT()
	noError(t, err)
	noError(t, m.Node.Propose(raftnode.Proposal{Data: data}))
	noError(t, m.do(t, &pb.InternalRaftRequest{Alarm: &pb.AlarmRequest{}})) // follows it in the log
}

func (c *trio) idle(t *testing.T) {
	NewWithT(t).Consistently(c.members[1].Health.Check, 2*c.cfgs[1].RequestTimeout(), time.Second).
		WithArguments(health.ServeKeys).Should(Succeed())
}

func txnOf(ops ...*pb.RequestOp) *pb.InternalRaftRequest {
	return &pb.InternalRaftRequest{Txn: &pb.TxnRequest{Success: ops}}
}

var (
	plainPut   = &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte("k"), Value: []byte("applied")}}}
	nestedPut  = &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: txnOf(plainPut).Txn}}
	futureRead = &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: []byte("k"), Revision: 1 << 40}}}
)

// commitNestedPut commits an entry that fails during NOSPACE, except on a lax etcd.
func (c *trio) commitNestedPut(t *testing.T) {
	noError(t, c.members[1].alarms.Raise(t.Context(), c.members[1].ID, pb.AlarmType_NOSPACE))
	c.members[1].commitUnchecked(t, txnOf(nestedPut))
}

func TestEntryThatOnlyEtcdAllows(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		sees []string
		want string
	}{
		"lax peers":             {sees: []string{seesLax, seesLax, seesLax}, want: "applied"},
		"strict peers":          {sees: []string{seesStrict, seesStrict, seesStrict}},
		"all have switched":     {sees: []string{seesQuoin, seesQuoin, seesQuoin}, want: "applied"},
		"only one has met etcd": {sees: []string{seesQuoin, seesQuoin, seesLax}, want: "applied"},
	} {
		runSimulated(t, name, func(t *testing.T) {
			c := startMixed(t, test.sees...)
			c.commitNestedPut(t)
			for _, m := range c.members {
				noError(t, m.ReadIndex(t.Context()))
				NewWithT(t).Expect(m.get(t, "k")).To(Equal(test.want))
			}
		})
	}
}

func TestMemberThatWasDownAppliesWhatEtcdAllowed(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := startMixed(t, seesLax, seesLax, seesLax)
		c.stop(0)
		c.commitNestedPut(t)
		c.start(t, 0)
		noError(t, c.members[0].Arbiter.CompareFirst(soonCtx(t)))
		noError(t, c.members[0].ReadIndex(t.Context()))
		NewWithT(t).Expect(c.members[0].get(t, "k")).To(Equal("applied"))
	})
}

// The check before a proposal may be out of date when the entry is applied.
func TestOwnProposalsGetEveryCheckAtAnOldVersion(t *testing.T) {
	simulate(t, func(t *testing.T) {
		m := startMixed(t, seesQuoin, seesQuoin, seesQuoin).members[1]
		m.enableAuth(t)
		_, err := m.Proposer.Propose(t.Context(), txnOf(nestedPut))
		NewWithT(t).Expect(err).To(MatchError(auth.ErrUserEmpty))
	})
}

func TestAuthenticationEndsTheMixWithALaxRelease(t *testing.T) {
	t.Parallel()
	for sees, follows := range map[string]bool{seesLax: false, seesStrict: true} {
		runSimulated(t, sees, func(t *testing.T) {
			c := startMixed(t, sees, seesQuoin, seesQuoin)
			c.members[1].enableAuth(t)
			c.idle(t)
			NewWithT(t).Expect(c.members[0].LeaderTracker.HasLeader()).To(Equal(follows))
		})
	}
}

// stopContested stops the cluster as if an earlier release had contested an entry on some members.
func (c *trio) stopContested(t *testing.T, contested ...int) {
	for _, i := range contested {
		c.members[i].Fence.SetStanding(lineage.Standing{Contested: true})
	}
	c.stopAll()
}

func TestContestedMajorityDoesNotUndoAWriteOfEtcd(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w, c := NewWithT(t), startMixed(t, seesStrict, seesStrict, seesLax)
		expectRefusals := func() {
			for _, m := range c.members[:2] {
				w.Expect(errors.Join(m.ReadIndex(t.Context()), m.Health.Check(health.ServeKeys))).To(MatchError(errs.ErrDiffers))
			}
		}
		c.commitNestedPut(t)
		noError(t, c.members[0].reads.Wait(t.Context()))
		noError(t, c.members[2].reads.Wait(t.Context()))
		c.stopContested(t, 0, 1)
		c.start(t, 0, 1, 2)
		expectRefusals()
		w.Consistently(c.members[2].Fence.Standing, 3*time.Minute, time.Second).Should(HaveField("Outvoted", false))

		c.stopAll()
		c.start(t, 0, 1)
		expectRefusals()
	})
}

func TestContestedMinorityGetsTheWriteThatItRejected(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := startMixed(t, seesStrict, seesLax, seesLax)
		c.commitNestedPut(t)
		noError(t, c.members[0].reads.Wait(t.Context()))
		c.stopContested(t, 0)
		c.start(t, 0, 1, 2)
		c.expectSelfRepair(t, 0, 1)
		expectServes(t, c.members[0], "k", "applied")
	})
}

func TestContestEndsWhenAllVotersAgree(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w, c := NewWithT(t), startMixed(t, seesQuoin, seesQuoin, seesQuoin)
		c.stopContested(t, 0, 1)
		c.start(t, 0, 1)
		w.Consistently(c.members[0].Fence.Standing, 3*time.Minute, time.Second).Should(HaveField("Contested", true))
		noError(t, c.members[0].ReadIndex(t.Context()))
		c.start(t, 2)
		for _, m := range c.members {
			w.Eventually(m.Fence.Standing, 3*time.Minute, time.Second).Should(BeZero())
		}
	})
}

func TestNewMemberHasWhatEtcdAllowed(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := startMixed(t, seesLax, seesLax, seesLax)
		c.commitNestedPut(t)
		c.idle(t)
		m := c.addLearner(t, c.members[1]).Member
		noError(t, m.Arbiter.CompareFirst(soonCtx(t)))
		expectServes(t, m, "k", "applied")
	})
}

func TestOnlyTheChosenBranchKeepsATransactionOutOfTheLog(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w, m := NewWithT(t), startMixed(t, seesStrict, seesStrict, seesStrict).members[1]
		propose := func() error {
			r := txnOf(plainPut)
			r.Txn.Compare = []*pb.Compare{{Key: []byte("k"), TargetUnion: &pb.Compare_Version{}}}
			r.Txn.Failure = []*pb.RequestOp{futureRead, plainPut}
			_, err := m.ProposeFor(t.Context(), auth.Identity{}, r)
			return err
		}
		noError(t, propose())
		index := m.Store.Applied.Load()
		w.Expect(propose()).To(MatchError(mvcc.ErrFutureRevision))
		w.Expect(m.Store.Applied.Load()).To(Equal(index))
		m.enableAuth(t)
		w.Expect(propose()).To(MatchError(auth.ErrUserEmpty), "the error must not reveal the result of the comparison")
	})
}
