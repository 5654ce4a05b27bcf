package proposal

import (
	"context"
	"path/filepath"
	"testing"

	. "github.com/onsi/gomega"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/config"
	"quoin.dev/server/errs"
	"quoin.dev/server/internal/base"
	"quoin.dev/server/internal/base/stats"
	"quoin.dev/server/internal/consensus/raftnode"
	"quoin.dev/storage/backend"
	"quoin.dev/storage/mvcc"
	"quoin.dev/storage/state/apply"
)

// deferredReads returns an outcome whose reads pin a store, and a function that panics once they are released.
func deferredReads(t *testing.T) (Outcome, func()) {
	w := NewWithT(t)
	b, err := backend.Open(backend.Options{Path: filepath.Join(t.TempDir(), "db")})
	w.Expect(err).NotTo(HaveOccurred())
	t.Cleanup(func() { _ = b.Close() })
	kv, err := mvcc.Open(b, mvcc.Options{})
	w.Expect(err).NotTo(HaveOccurred())
	t.Cleanup(kv.Close)
	state := &apply.State{KV: kv}
	get := &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: []byte("k")}}}
	_, reads, err := state.ReadTxn(t.Context(), &pb.TxnRequest{Success: []*pb.RequestOp{get}}, nil)
	w.Expect(err).NotTo(HaveOccurred())
	return Outcome{Result: apply.Result{Reads: reads}}, func() { _, _ = reads.Measure(t.Context(), state, nil, 1) }
}

// A caller may stop waiting after the applier has taken its waiter. Reads that nobody releases would block compaction for ever.
func TestReadsThatNobodyReceivesAreReleased(t *testing.T) {
	w := NewWithT(t)
	for name, end := range map[string]func(*Proposer, Pending, Outcome){
		"canceled": func(p *Proposer, request Pending, o Outcome) {
			ctx, cancel := context.WithCancel(t.Context())
			cancel()
			w.Expect(p.Await(ctx, request)).Error().To(HaveOccurred())
			request.w.Complete(o)
		},
		"stopped": func(p *Proposer, request Pending, o Outcome) {
			p.Stopper.Stop()
			w.Expect(p.Await(t.Context(), request)).Error().To(HaveOccurred())
			request.w.Complete(o)
		},
		"completed just before": func(_ *Proposer, request Pending, o Outcome) {
			request.w.Complete(o)
			request.w.leave()
		},
	} {
		p := New(Deps{Config: config.Default(), Stopper: base.NewStopper(), Meter: stats.New(), Node: silentRaft{}})
		request, err := p.send(7, raftnode.Proposal{}, true)
		w.Expect(err).NotTo(HaveOccurred())
		w.Expect(p.Take(7).DefersReads()).To(BeTrue())
		o, use := deferredReads(t)
		end(p, request, o)
		w.Expect(use).To(PanicWith(ContainSubstring("released pin")), name)
	}
}

func TestKeysAreWithheldIfDamageIsFoundWhileARequestIsInFlight(t *testing.T) {
	w := NewWithT(t)
	p, node := newProposer()
	o, use := deferredReads(t)
	go func() {
		proposal := <-node.proposed
		p.Health.SetDamaged()
		node.proposed <- proposal
		applyNext(p, node, o)
	}()
	w.Expect(p.Propose(DeferReads(t.Context()), &pb.InternalRaftRequest{Txn: &pb.TxnRequest{}})).Error().To(MatchError(errs.ErrDamaged))
	w.Expect(use).To(PanicWith(ContainSubstring("released pin")))
}
