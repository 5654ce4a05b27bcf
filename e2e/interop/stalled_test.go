package interop

import (
	"fmt"
	"os"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"quoin.dev/quoin/e2e/interop/lab"
)

// A member whose disk is stalled serves a client that has no other endpoint. It is then killed with entries that it has applied and
// never written, and another server takes over its directory.
func TestMemberAheadOfItsDisk(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		peers, successor lab.Kind
		writes           int
	}{
		{peers: lab.Etcd, successor: lab.Etcd, writes: 400}, // within etcd's window of 512 appends
		{peers: lab.Quoin, successor: lab.Etcd, writes: 700},
		{peers: lab.Quoin, successor: lab.Released, writes: 700},
	} {
		t.Run(fmt.Sprintf("among %s, then %s", tc.peers, tc.successor), func(t *testing.T) {
			if tc.successor == lab.Released && os.Getenv("INTEROP_OTHERS") == "" {
				t.Skip("INTEROP_OTHERS is not set")
			}
			t.Parallel()
			c := lab.PrepareCluster(t, 3, "--snapshot-count=100")
			c.Start(t, lab.FaultyDisk, tc.peers, tc.peers)
			lead(t, c, tc.peers)
			stalled := c.Members[0]
			cl, ctx := lab.Client(t, stalled), lab.Context(t)
			events := cl.Watch(ctx, "k", clientv3.WithCreatedNotify())
			<-events
			if err := os.WriteFile(stalled.Dir+".disk", []byte("stall"), 0o600); err != nil {
				t.Fatal(err)
			}
			lease := must[*clientv3.LeaseGrantResponse](t)(cl.Grant(ctx, 600)).ID
			for i := range tc.writes {
				put := must[*clientv3.PutResponse](t)(cl.Put(deadline(t), "k", fmt.Sprint(i), clientv3.WithLease(lease)))
				get := must[*clientv3.GetResponse](t)(cl.Get(deadline(t), "k"))
				event := <-events
				if revision := put.Header.Revision; get.Kvs[0].ModRevision != revision || event.Header.Revision != revision {
					t.Fatalf("after a put at revision %d, a get returned %v and the watch %v", revision, get.Kvs, event)
				}
			}
			stalled.AwaitLog(t, "this member's disk is stalled")
			must[*clientv3.LeaseKeepAliveResponse](t)(cl.KeepAliveOnce(deadline(t), lease))

			stalled.Kill(t)
			stalled.Start(t, tc.successor)
			expectAlike(t, c.Members)
			for _, m := range c.Members {
				if m.LogCount("lost its data") > 0 {
					t.Errorf("%s reports lost data", m.Name)
				}
			}
		})
	}
}
