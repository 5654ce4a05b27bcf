package embed

import (
	"io"
	"testing"

	. "github.com/onsi/gomega"

	pb "quoin.dev/api/etcdserverpb"
)

// TestPipelinedKeepAlives builds a backlog, so that the stream changes from single renewals to batches on the way.
func TestPipelinedKeepAlives(t *testing.T) {
	w := NewWithT(t)
	leases := pb.NewLeaseClient(connect(t, startServing(t, settings(t)).ClientAddrs()[0].String()))
	ttls := []int64{0, 1000, 2000} // by ID; lease 0 does not exist
	for id := int64(1); id <= 2; id++ {
		w.Expect(leases.LeaseGrant(t.Context(), &pb.LeaseGrantRequest{ID: id, TTL: ttls[id]})).Error().NotTo(HaveOccurred())
	}
	stream, err := leases.LeaseKeepAlive(t.Context())
	w.Expect(err).NotTo(HaveOccurred())
	const requests int64 = 1000
	for i := range requests {
		w.Expect(stream.Send(&pb.LeaseKeepAliveRequest{ID: i % 3})).To(Succeed())
	}
	w.Expect(stream.CloseSend()).To(Succeed())
	for i := range requests {
		w.Expect(stream.Recv()).To(And(HaveField("ID", i%3), HaveField("TTL", ttls[i%3])), "response %d", i)
	}
	w.Expect(stream.Recv()).Error().To(MatchError(io.EOF))
}
