package proposal

import (
	"context"
	"path/filepath"
	"testing"

	. "github.com/onsi/gomega"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/apply"
	"quoin.dev/server/config"
	"quoin.dev/server/internal/base/stats"
	"quoin.dev/server/internal/base/stopper"
	"quoin.dev/server/raftnode"
	"quoin.dev/storage/backend"
	"quoin.dev/storage/mvcc"
)

// A caller may stop waiting after the applier has taken its waiter. Reads that nobody releases would block compaction for ever.
func TestReadsThatNobodyReceivesAreReleased(t *testing.T) {
	w := NewWithT(t)
	b, err := backend.Open(backend.Options{Path: filepath.Join(t.TempDir(), "db")})
	w.Expect(err).NotTo(HaveOccurred())
	defer b.Close()
	kv, err := mvcc.Open(b, mvcc.Options{})
	w.Expect(err).NotTo(HaveOccurred())
	defer kv.Close()
	state := &apply.State{KV: kv}
	get := &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: []byte("k")}}}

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
		p := New(Deps{Config: config.Default(), Stopper: stopper.New(), Meter: stats.New(), Node: silentRaft{}})
		request, err := p.send(7, raftnode.Proposal{}, true)
		w.Expect(err).NotTo(HaveOccurred())
		w.Expect(p.Take(7).DefersReads()).To(BeTrue())
		_, reads, err := state.ReadTxnDeferring(t.Context(), &pb.TxnRequest{Success: []*pb.RequestOp{get}}, nil)
		w.Expect(err).NotTo(HaveOccurred())
		end(p, request, Outcome{Result: apply.Result{Reads: reads}})
		w.Expect(func() { _, _ = reads.Measure(t.Context(), state, nil, 1) }).To(PanicWith(ContainSubstring("released pin")), name)
	}
}
