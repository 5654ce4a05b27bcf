package proposal

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/pkg/meter"

	"quoin.dev/server/config"
	"quoin.dev/server/errs"
	"quoin.dev/server/internal/base"
	"quoin.dev/server/internal/base/health"
	"quoin.dev/server/internal/base/stats"
	"quoin.dev/server/internal/consensus/raftnode"
	"quoin.dev/server/internal/data/space"
	"quoin.dev/storage/state/auth"
	"quoin.dev/storage/state/membership"
)

// recordingRaft keeps what it is given, unless it is set to refuse.
type recordingRaft struct {
	silentRaft
	refusal             error
	commit              uint64
	paces               int // calls of AwaitPace
	proposed, takenBack chan raftnode.Proposal
}

func (r *recordingRaft) Propose(p raftnode.Proposal) error {
	if r.refusal == nil {
		r.proposed <- p
	}
	return r.refusal
}

func (r *recordingRaft) Commit() uint64            { return r.commit }
func (r *recordingRaft) AwaitPace(context.Context) { r.paces++ }

func (r *recordingRaft) TakeBack(list []raftnode.Proposal) {
	for _, p := range list {
		r.takenBack <- p
	}
}

func newProposer() (*Proposer, *recordingRaft) {
	node := &recordingRaft{proposed: make(chan raftnode.Proposal, 8), takenBack: make(chan raftnode.Proposal, 8)}
	return New(Deps{
		Config: config.Default(), Stopper: base.NewStopper(), Meter: stats.New(), Node: node, IDs: NewIDs(1, time.Now()),
		Applied: new(base.AppliedIndex), Health: health.New(zap.NewNop()), Logger: zap.NewNop(), Reads: node,
		CheckQuota:   func(*pb.InternalRaftRequest) error { return nil },
		AwaitDisk:    func(context.Context, int64) error { return nil },
		TimeoutError: func(time.Time) error { return errs.ErrTimeout },
	}), node
}

// applyNext waits for the next proposal, and completes it as the applier would.
func applyNext(p *Proposer, node *recordingRaft, o Outcome) raftnode.Proposal {
	proposal := <-node.proposed
	p.Take(proposalID(&raftpb.Entry{Type: &proposal.Type, Data: proposal.Data})).Complete(o)
	return proposal
}

// start proposes a request in the background. It returns once that is blocked or done.
func start(ctx context.Context, p *Proposer, r *pb.InternalRaftRequest) <-chan error {
	done := make(chan error, 1)
	go func() {
		_, err := p.Propose(ctx, r)
		done <- err
	}()
	synctest.Wait()
	return done
}

// refusals returns the counts of rejected requests by label.
func refusals(p *Proposer) map[string]uint64 {
	counts := map[string]uint64{}
	p.Meter.Refused.Each(func(label string, n uint64) { counts[label] = n })
	return counts
}

func largePut() *pb.InternalRaftRequest {
	return &pb.InternalRaftRequest{Put: &pb.PutRequest{Key: []byte("key"), Value: make([]byte, pacedBytes)}}
}

// A message that never left this member cannot be applied twice, so its requests go to the next leader instead of failing.
func TestUnsentRequestsAreTakenBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewWithT(t)
		p, node := newProposer()
		defer p.Stopper.Stop()
		go p.Run()
		go func() { _, _ = p.ChangeMembers(t.Context(), membership.RemoveChange(2)) }()
		change := <-node.proposed
		go func() { _, _ = p.Propose(t.Context(), largePut()) }()
		put := <-node.proposed

		unsent := &raftpb.Message{Entries: []*raftpb.Entry{{Data: []byte("of another member")}}}
		for _, proposal := range []raftnode.Proposal{change, put} {
			proposal.Owner.Taken(4, false)
			unsent.Entries = append(unsent.Entries, &raftpb.Entry{Type: &proposal.Type, Data: proposal.Data})
		}
		p.RetryUnsent(unsent)
		w.Expect(node.takenBack).To(Receive(HaveField("Data", change.Data)))
		w.Expect(node.takenBack).To(Receive(HaveField("Data", put.Data)))
		w.Expect(node.takenBack).NotTo(Receive())

		p.TermApplied(5)
		time.Sleep(p.Config.Raft.ElectionTimeout)
		requests, _ := p.InFlight()
		w.Expect(requests).To(BeEquivalentTo(2))
	})
}

// A client may repeat a rejected write, so raft must not have it, and it must hold no place.
func TestRejectedRequestLeavesNothingBehind(t *testing.T) {
	failure := errors.New("failure")
	mustWait := func(p *Proposer, wait func(context.Context) error) {
		p.CheckQuota = func(*pb.InternalRaftRequest) error { return space.ErrMustWait }
		p.AwaitSpace = func(ctx context.Context, _ *pb.InternalRaftRequest) error { return wait(ctx) }
	}
	for name, c := range map[string]struct {
		setup func(*Proposer, *recordingRaft)
		want  error
		label string // of the metric, if it is counted
	}{
		"raft's queue is full": {func(_ *Proposer, r *recordingRaft) { r.refusal = failure }, errs.ErrTooManyRequests, "queue"},
		"too many in flight": {func(p *Proposer, _ *recordingRaft) {
			for id := uint64(1); p.waits.add(id, farAway(), 1, false) != nil; id++ {
			}
		}, errs.ErrTooManyRequests, "in_flight"},
		"the disk stays behind": {func(p *Proposer, _ *recordingRaft) {
			p.AwaitDisk = func(context.Context, int64) error { return failure }
		}, errs.ErrTimeout, ""},
		"too many wait for space": {func(p *Proposer, _ *recordingRaft) {
			mustWait(p, func(context.Context) error { return space.ErrTooManyWaiting })
		}, errs.ErrTooManyRequests, "in_flight"},
		"space does not come": {func(p *Proposer, _ *recordingRaft) {
			mustWait(p, func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() })
		}, errs.ErrTimeout, ""},
		"the data is damaged": {func(p *Proposer, _ *recordingRaft) { p.Health.SetDamaged() }, errs.ErrDamaged, ""},
		"the applier lags": {func(p *Proposer, r *recordingRaft) {
			r.commit = uint64(p.Config.Limits.MaxApplyLag) + 1
		}, errs.ErrTooManyRequests, "apply_lag"},
		"too large": {func(p *Proposer, _ *recordingRaft) { p.Config.Limits.MaxRequestBytes = 1 }, ErrRequestTooLarge, "too_large"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := NewWithT(t)
				p, node := newProposer()
				c.setup(p, node)
				before, _ := p.InFlight()
				_, err := p.ProposeIn(t.Context(), AnyTerm, auth.Identity{}, largePut())
				w.Expect(err).To(MatchError(c.want))
				w.Expect(node.proposed).To(BeEmpty())
				after, _ := p.InFlight()
				w.Expect(after).To(Equal(before))
				if c.label == "" {
					w.Expect(refusals(p)).To(BeEmpty())
				} else {
					w.Expect(refusals(p)).To(Equal(map[string]uint64{c.label: 1}))
				}
			})
		})
	}
}

func TestMembershipChangeThatRaftRefusesFails(t *testing.T) {
	p, node := newProposer()
	node.refusal = errors.New("queue is full")
	NewWithT(t).Expect(p.ChangeMembers(t.Context(), membership.RemoveChange(2))).Error().To(MatchError(errs.ErrTooManyRequests))
}

func TestRequestOfExactlyTheSizeLimitIsAdmitted(t *testing.T) {
	w := NewWithT(t)
	p, node := newProposer()
	w.Expect(p.Begin(AnyTerm, auth.Identity{}, largePut())).Error().To(Succeed())
	p.Config.Limits.MaxRequestBytes = uint(len((<-node.proposed).Data))
	w.Expect(p.Begin(AnyTerm, auth.Identity{}, largePut())).Error().To(Succeed())
	p.Config.Limits.MaxRequestBytes--
	_, err := p.Begin(AnyTerm, auth.Identity{}, largePut())
	w.Expect(err).To(MatchError(ErrRequestTooLarge))
	w.Expect(refusals(p)).To(Equal(map[string]uint64{"too_large": 1}))
}

func TestLargeWritesKeepPaceWithTheDisk(t *testing.T) {
	const maxBytes = 4 * pacedBytes
	for bytes, want := range map[int]struct{ diskBytes, paces int }{
		pacedBytes - 1: {},
		pacedBytes:     {pacedBytes, 1},
		maxBytes:       {maxBytes, 0}, // too large with its header
		maxBytes + 1:   {},
	} {
		synctest.Test(t, func(t *testing.T) {
			p, node := newProposer()
			p.Config.Limits.MaxRequestBytes = maxBytes
			diskBytes := 0
			p.AwaitDisk = func(_ context.Context, n int64) error { diskBytes += int(n); return nil }
			const framingBytes = 3
			done := start(t.Context(), p, &pb.InternalRaftRequest{Put: &pb.PutRequest{Value: make([]byte, bytes-framingBytes)}})
			if bytes < maxBytes {
				applyNext(p, node, Outcome{})
			}
			<-done
			if diskBytes != want.diskBytes || node.paces != want.paces {
				t.Errorf("%d bytes: the disk paced %d bytes and the WAL %d writes, want %+v", bytes, diskBytes, node.paces, want)
			}
		})
	}
}

// A membership change is no client request, so it has no latency metric.
func TestEveryEndOfARequestIsCountedAndFreesItsPlace(t *testing.T) {
	for name, c := range map[string]struct {
		end  func(p *Proposer, node *recordingRaft, cancel func())
		want error
	}{
		"applied":   {func(p *Proposer, node *recordingRaft, _ func()) { applyNext(p, node, Outcome{}) }, nil},
		"timed out": {func(*Proposer, *recordingRaft, func()) {}, errs.ErrTimeout},
		"canceled":  {func(_ *Proposer, _ *recordingRaft, cancel func()) { cancel() }, context.Canceled},
		"leader changed": {func(p *Proposer, node *recordingRaft, _ func()) {
			(<-node.proposed).Owner.Taken(4, false)
			p.TermApplied(5)
		}, errs.ErrTimeoutLeaderFail},
	} {
		for _, isPut := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s/put=%t", name, isPut), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					w := NewWithT(t)
					p, node := newProposer()
					defer p.Stopper.Stop()
					go p.Run()
					ctx, cancel := context.WithCancel(t.Context())
					defer cancel()
					time.AfterFunc(time.Millisecond, func() { c.end(p, node, cancel) })
					var err error
					var got, want []string
					if isPut {
						_, err = p.Propose(ctx, largePut())
						want = []string{fmt.Sprint("Put ", c.want == nil, 1)}
					} else {
						_, err = p.ChangeMembers(ctx, membership.RemoveChange(2))
					}
					w.Expect(errors.Is(err, c.want)).To(BeTrue(), "got %v", err)
					p.Meter.Requests.Each(func(kind string, ok bool, s meter.Snapshot) {
						got = append(got, fmt.Sprint(kind+" ", ok, s.Count))
					})
					w.Expect(got).To(Equal(want))
					w.Expect(p.Meter.ProposalsFailed.Load() == 1).To(Equal(c.want != nil))
					w.Expect(p.InFlight()).To(BeZero())
				})
			})
		}
	}
}
