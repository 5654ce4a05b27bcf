package peer

import (
	"context"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"quoin.dev/pkg/testkit"
)

func TestQueueIsBoundedByBytes(t *testing.T) {
	q, large := newQueue(10, 4), proposal(1, 2, "12345")
	for round := range 3 {
		if q.offer(large) != offerTaken || q.offer(large) != offerFull || q.offer(heartbeat(1, 2, 1)) != offerTaken {
			t.Fatalf("round %d: want one large message and the heartbeat to be queued", round)
		}
		q.taken(<-q.messages)
		q.taken(<-q.messages)
	}
}

func TestHeartbeatsPassWhileAppendsWaitForCapacity(t *testing.T) {
	waiting, capacity := make(chan struct{}), make(chan struct{})
	members := loopback(t, 2, func(c *Config) {
		c.AwaitCapacity = func(ctx context.Context) {
			close(waiting)
			select {
			case <-capacity:
			case <-ctx.Done():
			}
		}
	})
	testkit.WaitFor(t, "all streams are up", func() bool { return connected(members) })
	from, to := members[0], members[1]
	from.Send([]*raftpb.Message{appTo(from.local, to.local, 1, 1)})
	<-waiting
	from.Send([]*raftpb.Message{heartbeat(from.local, to.local, 1)})
	testkit.WaitFor(t, "the heartbeat arrives", func() bool { return to.raft.count(raftpb.MsgHeartbeat) == 1 })
	if to.raft.count(raftpb.MsgApp) != 0 {
		t.Error("the append did not wait")
	}
	close(capacity)
	testkit.WaitFor(t, "the append arrives", func() bool { return to.raft.count(raftpb.MsgApp) == 1 })
}
