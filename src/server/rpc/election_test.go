package rpc

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/v3electionpb"
	"quoin.dev/api/v3lockpb"
)

var office = []byte("office")

// race is an election on one member.
type race struct {
	*guarded
	v3electionpb.ElectionClient
	t   *testing.T
	ctx context.Context
}

func newRace(t *testing.T) *race {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	s := serve(t, nil)
	return &race{&guarded{served: s}, v3electionpb.NewElectionClient(s.conn), t, ctx}
}

func (r *race) win(lease int64, value string) *v3electionpb.LeaderKey {
	won, err := r.Campaign(r.ctx, &v3electionpb.CampaignRequest{Name: office, Lease: lease, Value: []byte(value)})
	NewWithT(r.t).Expect(err).NotTo(HaveOccurred())
	return won.Leader
}

// join starts a call that waits behind the leader, and returns once it is in the queue.
func (r *race) join(call func() error) <-chan error {
	ended := make(chan error, 1)
	go func() { ended <- call() }()
	NewWithT(r.t).Eventually(func() (*pb.RangeResponse, error) {
		return r.kv.Range(r.ctx, under(string(office), &pb.RangeRequest{CountOnly: true}))
	}, "30s").Should(HaveField("Count", BeEquivalentTo(2)))
	return ended
}

func TestObserverSeesEachLeaderAndValueOnce(t *testing.T) {
	w, r := NewWithT(t), newRace(t)
	_, err := r.Leader(r.ctx, &v3electionpb.LeaderRequest{Name: office})
	w.Expect(err).To(MatchError(ContainSubstring("election: no leader")))
	observer, err := r.Observe(r.ctx, &v3electionpb.LeaderRequest{Name: office})
	w.Expect(err).NotTo(HaveOccurred())
	sees := func(value string) {
		t.Helper()
		w.Expect(observer.Recv()).To(HaveField("Kv.Value", BeEquivalentTo(value)))
	}

	lease := r.lease(t)
	first := r.win(lease, "first")
	sees("first")
	w.Expect(r.win(lease, "first").Rev).To(Equal(first.Rev), "a retry changes nothing")
	w.Expect(r.win(lease, "changed").Rev).To(Equal(first.Rev), "the leader keeps its place")
	sees("changed")
	second := r.join(func() error {
		_, err := r.Campaign(r.ctx, &v3electionpb.CampaignRequest{Name: office, Value: []byte("second")})
		return err
	})
	w.Expect(r.Proclaim(r.ctx, &v3electionpb.ProclaimRequest{Leader: first, Value: []byte("last")})).Error().NotTo(HaveOccurred())
	sees("last")
	w.Expect(second).NotTo(Receive())
	w.Expect(r.Resign(r.ctx, &v3electionpb.ResignRequest{Leader: first})).Error().NotTo(HaveOccurred())
	w.Expect(<-second).To(Succeed())
	sees("second")

	_, err = r.Proclaim(r.ctx, &v3electionpb.ProclaimRequest{Leader: first})
	w.Expect(err).To(MatchError(ContainSubstring("election: not leader")))
}

// Otherwise it would act as the holder, while the next waiter takes the same place.
func TestWaiterWhoseLeaseIsGoneDoesNotWin(t *testing.T) {
	for message, wait := range map[string]func(*race, int64) error{
		"election: not leader": func(r *race, lease int64) error {
			_, err := r.Campaign(r.ctx, &v3electionpb.CampaignRequest{Name: office, Lease: lease})
			return err
		},
		"mutex: session is expired": func(r *race, lease int64) error {
			_, err := v3lockpb.NewLockClient(r.conn).Lock(r.ctx, &v3lockpb.LockRequest{Name: office, Lease: lease})
			return err
		},
	} {
		w, r := NewWithT(t), newRace(t)
		holder, lease := r.win(r.lease(t), ""), r.lease(t)
		ended := r.join(func() error { return wait(r, lease) })
		w.Expect(pb.NewLeaseClient(r.conn).LeaseRevoke(r.ctx, &pb.LeaseRevokeRequest{ID: lease})).Error().NotTo(HaveOccurred())
		w.Expect(r.Resign(r.ctx, &v3electionpb.ResignRequest{Leader: holder})).Error().NotTo(HaveOccurred())
		w.Expect(<-ended).To(MatchError(status.Error(codes.Unknown, message)))
	}
}

func TestElectionNeedsTheLeaderKey(t *testing.T) {
	w, r := NewWithT(t), newRace(t)
	missing := MatchError(ContainSubstring(`"leader" field must be provided`))
	_, err := r.Proclaim(r.ctx, &v3electionpb.ProclaimRequest{})
	w.Expect(err).To(missing)
	_, err = r.Resign(r.ctx, &v3electionpb.ResignRequest{})
	w.Expect(err).To(missing)
}

type observerStream = grpc.GenericServerStream[v3electionpb.LeaderRequest, v3electionpb.LeaderResponse]

func TestObserverFollowsLeadersAcrossVacanciesAndCompactions(t *testing.T) {
	simulate(t, func(t *testing.T, w *WithT, s *served) {
		elections := &electionServer{kv: &kvServer{identity: identity{m: s.m}}}
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		values, ended := make(chan string), make(chan error, 1)
		observe := func(send func(any) error) error {
			stream := &observerStream{ServerStream: scriptedStream{bareStream: bareStream{ctx: ctx}, send: send}}
			return elections.Observe(&v3electionpb.LeaderRequest{Name: office}, stream)
		}
		go func() {
			ended <- observe(func(r any) error {
				values <- string(r.(*v3electionpb.LeaderResponse).Kv.Value)
				return nil
			})
		}()
		expect := func(want ...string) {
			t.Helper()
			var got []string
			for {
				select {
				case v := <-values:
					got = append(got, v)
				case <-time.After(3 * time.Second):
					w.Expect(got).To(Equal(want))
					return
				}
			}
		}
		expect()
		s.put(t, "office/1", "first")
		synctest.Wait()
		s.put(t, "office/1", "changed")
		s.put(t, "office/1", "changed again")
		expect("first", "changed", "changed again")
		w.Expect(s.kv.DeleteRange(ctx, deleting("office/1", "", false))).Error().To(Succeed())
		expect()

		// The observer is still sending the new leader when the revisions after it are compacted.
		s.put(t, "office/2", "second")
		synctest.Wait()
		s.put(t, "other", "")
		w.Expect(s.kv.Compact(ctx, &pb.CompactionRequest{Revision: s.put(t, "other", "").Header.Revision})).Error().To(Succeed())
		expect("second")
		w.Expect(elections.Leader(ctx, &v3electionpb.LeaderRequest{Name: office})).To(HaveField("Kv.Value", []byte("second")))

		w.Expect(observe(failing(errBroken))).To(MatchError(errBroken))
		cancel()
		w.Expect(status.Code(<-ended)).To(Equal(codes.Canceled))
	})
}

func TestLeaderWritesOnlyNewValuesAndWithdrawsIfThatFails(t *testing.T) {
	simulate(t, func(t *testing.T, w *WithT, s *served) {
		elections, lease := v3electionpb.NewElectionClient(s.conn), (&guarded{served: s}).lease(t)
		campaign := &v3electionpb.CampaignRequest{Name: office, Lease: lease, Value: []byte("first")}
		won, err := elections.Campaign(t.Context(), campaign)
		w.Expect(err).NotTo(HaveOccurred())
		w.Expect(won.Header.GetRevision()).To(Equal(won.Leader.Rev))
		w.Expect(elections.Campaign(t.Context(), campaign)).Error().To(Succeed())
		w.Expect(s.m.Store.Revision()).To(Equal(won.Leader.Rev), "the same value is not written again")

		proclaim := &v3electionpb.ProclaimRequest{Leader: won.Leader, Value: []byte("second")}
		w.Expect(elections.Proclaim(t.Context(), proclaim)).To(HaveField("Header.Revision", won.Leader.Rev+1))
		former := &v3electionpb.ResignRequest{Leader: &v3electionpb.LeaderKey{Key: won.Leader.Key, Rev: 1}}
		w.Expect(elections.Resign(t.Context(), former)).To(HaveField("Header.Revision", won.Leader.Rev+1))

		// The key outlives its lease, so entering finds it, and writing it fails.
		s.put(t, string(won.Leader.Key), "detached")
		w.Expect(pb.NewLeaseClient(s.conn).LeaseRevoke(t.Context(), &pb.LeaseRevokeRequest{ID: lease})).Error().To(Succeed())
		w.Expect(elections.Campaign(t.Context(), campaign)).Error().To(MatchError(ContainSubstring("requested lease not found")))
		w.Expect(elections.Leader(t.Context(), &v3electionpb.LeaderRequest{Name: office})).Error().To(MatchError(toWire(errNoLeader)))
	})
}
