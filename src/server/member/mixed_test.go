package member

import (
	"net/http"
	"strings"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/membershippb"

	"quoin.dev/server/apply"
	"quoin.dev/server/auth"
	"quoin.dev/server/internal/legacy"
	"quoin.dev/server/raftnode"
	"quoin.dev/storage/mvcc"
)

// What a member knows about its peers.
const (
	seesQuoin   = ""
	seesNothing = "unknown"
	seesLax     = "3.5.27"
	seesStrict  = "3.5.36"
)

// startMixed starts a cluster at version 3.5 in which each member takes its peers for a release.
func startMixed(t *testing.T, sees ...string) *trio {
	c := newTrio(t, nil)
	c.start(t, 0, 1, 2)
	for i, m := range c.members {
		m.awaitVersion(t, "3.7.0")
		noError(t, m.CompareFirst(t.Context()))
		m.arbiter.Release = func(uint64) (string, bool) {
			if sees[i] == seesNothing {
				return "", false
			}
			return sees[i], true
		}
	}
	c.makeLeader(t, 1)
	noError(t, c.members[1].do(t, &pb.InternalRaftRequest{ClusterVersionSet: &membershippb.ClusterVersionSetRequest{Ver: legacy.Etcd35}}))
	return c
}

// commitUnchecked appends a request to the log as etcd does, without checking it first.
func (m *Member) commitUnchecked(t *testing.T, r *pb.InternalRaftRequest) {
	data, err := r.MarshalVT()
	noError(t, err)
	noError(t, m.node.Propose(raftnode.Proposal{Data: data}))
	noError(t, m.do(t, &pb.InternalRaftRequest{Alarm: &pb.AlarmRequest{}})) // follows it in the log
}

func (c *trio) idle(t *testing.T) {
	NewWithT(t).Consistently(c.members[1].ServesKeys, 2*c.cfgs[1].RequestTimeout(), time.Second).Should(Succeed())
}

func txnOf(ops ...*pb.RequestOp) *pb.InternalRaftRequest {
	return &pb.InternalRaftRequest{Txn: &pb.TxnRequest{Success: ops}}
}

var (
	plainPut   = &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte("k"), Value: []byte("applied")}}}
	nestedPut  = &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: txnOf(plainPut).Txn}}
	futureRead = &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: []byte("k"), Revision: 1 << 40}}}
)

func TestEntryThatOnlyEtcdAllows(t *testing.T) {
	t.Parallel()
	const applied, fenced, down = "applied", "fenced", "down"
	for name, test := range map[string]struct{ sees, want [3]string }{
		"lax peers":     {[3]string{seesLax, seesLax, seesLax}, [3]string{applied, applied, applied}},
		"strict peers":  {sees: [3]string{seesStrict, seesStrict, seesStrict}},
		"no etcd peers": {},
		"all reject":    {[3]string{seesNothing, seesNothing}, [3]string{"", "", down}},
		"minority":      {[3]string{seesNothing, seesLax, seesLax}, [3]string{fenced, applied, applied}},
		"tie":           {[3]string{seesNothing, seesLax}, [3]string{fenced, applied, down}},
	} {
		runSimulated(t, name, func(t *testing.T) {
			w, c := NewWithT(t), startMixed(t, test.sees[:]...)
			c.idle(t)
			if test.want[2] == down {
				c.stop(2)
			}
			noError(t, c.members[1].raise(t.Context(), c.members[1].id, pb.AlarmType_NOSPACE))
			c.members[1].commitUnchecked(t, txnOf(nestedPut))
			for i, want := range test.want {
				if m := c.members[i]; want == fenced {
					w.Expect(m.ReadIndex(t.Context())).To(MatchError(ErrDiffers), "the very first read fails")
				} else if want != down {
					noError(t, m.ReadIndex(t.Context()))
					w.Expect(m.get(t, "k")).To(Equal(want))
				}
			}
		})
	}
}

func TestDeniedEntryDuringAnAlarm(t *testing.T) {
	t.Parallel()
	for _, etcd := range []string{"denies", "denies and hashes slowly", "applies", "applies out of reach", "applies and hashes slowly"} {
		runSimulated(t, "etcd "+etcd, func(t *testing.T) {
			w, c := NewWithT(t), startMixed(t, seesLax, seesLax, seesQuoin)
			m, peer := c.members[1], c.members[2]
			m.put(t, "k", "kept")
			m.enableAuth(t)
			c.idle(t)
			noError(t, m.raise(t.Context(), m.id, pb.AlarmType_NOSPACE))
			remove := &pb.DeleteRangeRequest{Key: []byte("k")}
			if strings.HasPrefix(etcd, "applies") {
				root := &pb.RequestHeader{Username: auth.Root, AuthRevision: m.access.Root().Revision}
				peer.store.LockApply()
				err := peer.View(func(s *apply.State) error {
					return s.Apply(&pb.InternalRaftRequest{Header: root, DeleteRange: remove}, 0, false).Err
				})
				peer.store.UnlockApply()
				noError(t, err)
			}
			if etcd == "applies out of reach" {
				c.isolate(2)
			}
			if strings.HasSuffix(etcd, "slowly") {
				c.delayHashes(3 * m.cfg.RequestTimeout())
			}
			m.commitUnchecked(t, &pb.InternalRaftRequest{DeleteRange: remove})
			err := m.ReadIndex(t.Context())
			if etcd == "applies" {
				w.Expect(err).To(MatchError(ErrDiffers), "although it is in the majority")
				return
			}
			noError(t, err)
			w.Expect(m.get(t, "k")).To(Equal("kept"))
			if strings.HasPrefix(etcd, "applies") {
				c.heal()
				w.Eventually(m.ServesKeys, 3*time.Minute, time.Second).Should(MatchError(ErrDiffers))
			} else {
				w.Consistently(m.ServesKeys, time.Minute, time.Second).Should(Succeed())
			}
		})
	}
}

func (c *trio) delayHashes(delay time.Duration) {
	c.intercept(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if r.URL.Path == "/members/hashkv" {
			select {
			case <-time.After(delay):
			case <-r.Context().Done():
			}
		}
		next.ServeHTTP(w, r)
	})
}

func TestPeersAreComparedConcurrently(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const delay = 4 * time.Second
		c := startMixed(t, seesNothing, seesNothing, seesNothing)
		m := c.members[1]
		c.idle(t)
		c.delayHashes(delay)
		noError(t, m.raise(t.Context(), m.id, pb.AlarmType_NOSPACE))
		m.commitUnchecked(t, txnOf(nestedPut))
		begun := time.Now()
		noError(t, m.ReadIndex(t.Context()))
		NewWithT(t).Expect(time.Since(begun)).To(And(BeNumerically(">=", delay), BeNumerically("<", 2*delay)))
	})
}

func TestRejectedEntryDelaysNothing(t *testing.T) {
	t.Parallel()
	for sees, r := range map[string]*pb.InternalRaftRequest{
		seesQuoin: txnOf(nestedPut), seesStrict: txnOf(nestedPut), seesNothing: txnOf(plainPut, futureRead),
	} {
		runSimulated(t, "peers "+sees, func(t *testing.T) {
			c := startMixed(t, sees, sees, sees)
			m := c.members[1]
			if sees != seesNothing {
				m.enableAuth(t)
				c.idle(t)
			}
			begun := time.Now()
			m.commitUnchecked(t, r)
			noError(t, m.ReadIndex(t.Context()))
			NewWithT(t).Expect(time.Since(begun)).To(BeNumerically("<", m.cfg.Raft.ElectionTimeout/2))
		})
	}
}

func TestOnlyTheChosenBranchKeepsATransactionOutOfTheLog(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w, m := NewWithT(t), startMixed(t, seesLax, seesLax, seesLax).members[1]
		propose := func() error {
			r := txnOf(plainPut)
			r.Txn.Compare = []*pb.Compare{{Key: []byte("k"), TargetUnion: &pb.Compare_Version{}}}
			r.Txn.Failure = []*pb.RequestOp{futureRead, plainPut}
			_, err := m.ProposeFor(t.Context(), auth.Identity{}, r)
			return err
		}
		noError(t, propose())
		index := m.store.Applied.Load()
		w.Expect(propose()).To(MatchError(mvcc.ErrFutureRevision))
		w.Expect(m.store.Applied.Load()).To(Equal(index))
		m.enableAuth(t)
		w.Expect(propose()).To(MatchError(auth.ErrUserEmpty), "the error must not reveal the result of the comparison")
	})
}
