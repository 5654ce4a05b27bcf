package rpc

import (
	"math/rand/v2"
	"testing"

	. "github.com/onsi/gomega"
	"google.golang.org/protobuf/proto"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/mvccpb"

	"quoin.dev/storage/state/apply"
)

// randomOutline nests transactions whose sizes lie on both sides of copiedBytes and pieceBytes.
func randomOutline(rng *rand.Rand, depth int) *pb.TxnResponse {
	r := &pb.TxnResponse{Header: &pb.ResponseHeader{Revision: rng.Int64N(3)}, Succeeded: rng.IntN(2) == 0}
	for range rng.IntN(4) {
		op := new(pb.ResponseOp)
		if depth > 0 && rng.IntN(2) == 0 {
			op.Response = &pb.ResponseOp_ResponseTxn{ResponseTxn: randomOutline(rng, depth-1)}
		} else {
			size := []int{10, copiedBytes, 2 * pieceBytes}[min(rng.IntN(3), rng.IntN(3))]
			op.Response = &pb.ResponseOp_ResponsePut{ResponsePut: &pb.PutResponse{PrevKv: &mvccpb.KeyValue{Value: make([]byte, rng.IntN(size))}}}
		}
		r.Responses = append(r.Responses, op)
	}
	return r
}

func TestNestedOutlinesDecodeToThemselves(t *testing.T) {
	w, seed := NewWithT(t), rand.Uint64()
	t.Logf("seed %d", seed)
	rng := rand.New(rand.NewPCG(seed, 0))
	for range 500 {
		want, reply, got := randomOutline(rng, 6), new(outlinedReply), new(pb.TxnResponse)
		w.Expect(reply.build(nil, nil, want, new(apply.Reads))).To(Succeed())
		buffers, err := reply.MarshalBuffers()
		w.Expect(err).To(Succeed())
		w.Expect(got.UnmarshalVT(buffers.Materialize())).To(Succeed())
		buffers.Free()
		w.Expect(proto.Equal(got, want)).To(BeTrue())
	}
}
