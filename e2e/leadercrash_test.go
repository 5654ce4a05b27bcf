package e2e

import (
	"context"
	"errors"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"google.golang.org/grpc/metadata"

	"quoin.dev/api/rpctypes"
	"quoin.dev/api/v3electionpb"
	"quoin.dev/api/v3lockpb"
	"quoin.dev/client"
	"quoin.dev/quoin/e2e/cluster"
)

// etcd's clients take the answer that there is no leader for the end of a watch, and Kubernetes' API server then lists
// everything again.
var _ = Describe("clients that require a leader", func() {
	itAlsoProxied("go on when it crashes, also those that come before there is another one", proxyNightly, func() {
		c := start(cluster.Options{Members: 3})
		ctx := within(2 * time.Minute)
		watched := connect(c).Watch(client.WithRequireLeader(ctx), "key")
		for n := range 4 {
			leader := leaderOf(ctx, c)
			left := others(c, leader)
			asking, stop := context.WithCancel(ctx)
			var (
				wg      sync.WaitGroup
				calls   atomic.Int64
				refused = make(chan error, 1000)
			)
			for _, m := range left {
				cl := connect(c, m)
				wg.Go(func() {
					for i := 0; asking.Err() == nil; i++ {
						if err := requireLeader(asking, cl, i); errors.Is(err, rpctypes.ErrNoLeader) {
							refused <- err
							return
						}
						calls.Add(1)
					}
				})
			}
			Eventually(calls.Load, "30s").Should(BeNumerically(">", 0))
			Expect(leader.Kill()).To(Succeed())
			Expect(persist(ctx, func(ctx context.Context) error {
				_, err := connect(c, left...).Put(ctx, "key", strconv.Itoa(n))
				return err
			})).To(Succeed())
			stop()
			wg.Wait()
			Expect(refused).To(BeEmpty())
			Expect(leader.Start()).To(Succeed())
		}
		for seen := ""; seen != "3"; {
			var r client.WatchResponse
			Eventually(watched, "30s").Should(Receive(&r))
			Expect(r.Err()).NotTo(HaveOccurred())
			for _, e := range r.Events {
				seen = string(e.Kv.Value)
			}
		}
	})

	itAlsoProxied("get the locks and elections that they have asked for while it hung", proxyNightly, func() {
		c := start(cluster.Options{Members: 3})
		ctx := within(2 * time.Minute)
		leader := leaderOf(ctx, c)
		cl := connect(c, others(c, leader)[0])
		lease, err := cl.Grant(ctx, 60)
		Expect(err).NotTo(HaveOccurred())
		locks, elections := v3lockpb.NewLockClient(cl.ActiveConnection()), v3electionpb.NewElectionClient(cl.ActiveConnection())
		requiring := client.WithRequireLeader(ctx)
		observed, err := elections.Observe(requiring, &v3electionpb.LeaderRequest{Name: []byte("election")})
		Expect(err).NotTo(HaveOccurred())

		// What is sent to it from here on is lost with it.
		Expect(leader.Pause()).To(Succeed())
		done := make(chan error, 2)
		go func() {
			_, err := locks.Lock(requiring, &v3lockpb.LockRequest{Name: []byte("lock"), Lease: int64(lease.ID)})
			done <- err
		}()
		go func() {
			_, err := elections.Campaign(requiring, &v3electionpb.CampaignRequest{Name: []byte("election"), Lease: int64(lease.ID), Value: []byte("me")})
			done <- err
		}()
		for range 2 {
			var err error
			Eventually(done, "60s").Should(Receive(&err))
			Expect(err).NotTo(HaveOccurred())
		}
		Expect(leader.Kill()).To(Succeed())
		elected, err := observed.Recv()
		Expect(err).NotTo(HaveOccurred())
		Expect(string(elected.Kv.Value)).To(Equal("me"))
	})
})

// requireLeader opens a watch on a stream of its own, and closes it once the member has taken it.
func requireLeader(ctx context.Context, cl *client.Client, n int) error {
	ctx, cancel := context.WithCancel(client.WithRequireLeader(ctx))
	defer cancel()
	// Watches with the same metadata share a stream.
	ctx = metadata.AppendToOutgoingContext(ctx, "stream", strconv.Itoa(n))
	r := <-cl.Watch(ctx, "another", client.WithCreatedNotify())
	return r.Err()
}
