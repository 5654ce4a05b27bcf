package member

import (
	"context"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/mvccpb"

	"quoin.dev/storage/mvcc"
	"quoin.dev/storage/state/apply"
)

// putAsync starts a put. The channel receives its result.
func (m *Member) putAsync(t *testing.T, key string) <-chan error {
	end := make(chan error, 1)
	ctx := soonCtx(t)
	go func() {
		_, err := m.Proposer.Propose(ctx, &pb.InternalRaftRequest{Put: &pb.PutRequest{Key: []byte(key), Value: []byte("x")}})
		end <- err
	}()
	return end
}

// version returns the number of puts since a key was created.
func (m *Member) version(t *testing.T, key string) int64 {
	t.Helper()
	var kv mvccpb.KeyValue
	err := m.Store.View(func(s *apply.State) error {
		_, err := s.KV.Range(context.Background(), []byte(key), nil, mvcc.RangeOptions{}, kv.UnmarshalVT)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return kv.Version
}

// A partitioned leader appends requests that the next leader does not commit. It proposes them again before they time out.
func TestRequestsOfADeposedLeaderAreProposedAgain(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := newTrio(t, nil)
		c.start(t, 0, 1, 2)
		old := c.awaitLeader(t)
		c.isolate(old)
		end := c.members[old].putAsync(t, "a")
		other := c.members[(old+1)%3]
		w.Eventually(func() int64 { return other.tryPut(t, "b", time.Second) }, soon).ShouldNot(BeZero())
		c.heal()
		w.Eventually(end, soon).Should(Receive(BeNil()), "after its timeout it would be an error")
		w.Expect(other.ReadIndex(t.Context())).To(Succeed())
		w.Expect(other.version(t, "a")).To(Equal(int64(1)), "it was applied once")
	})
}
