package peer

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"quoin.dev/server/nettest"
)

// endedProcess is member 9 at the address of member 2, as a proxy shows it: it took one post, its process ended, and the connection
// stays open and swallows whatever comes.
func endedProcess(t *testing.T, network *nettest.Network, from *member) {
	t.Helper()
	l, err := network.Host("m2").Listen("m2:2380")
	if err != nil {
		t.Fatal(err)
	}
	accepted := make(chan net.Conn, 1)
	go func() {
		conn, err := l.Accept()
		if err != nil {
			t.Error(err)
			return
		}
		accepted <- conn
		if r, err := http.ReadRequest(bufio.NewReader(conn)); err == nil {
			_, _ = io.Copy(io.Discard, r.Body)
		}
		_, _ = io.WriteString(conn, "HTTP/1.1 204 No Content\r\n\r\n")
		_, _ = io.Copy(io.Discard, conn)
	}()
	from.AddRemote(9, []string{"http://m2:2380"})
	from.Send([]*raftpb.Message{heartbeat(1, 9, 0)})
	pass(time.Second)
	conn := <-accepted
	t.Cleanup(func() { conn.Close() })
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
}

func start(t *testing.T, network *nettest.Network, name string, id uint64) *member {
	t.Helper()
	l, err := network.Host(name).Listen(name + ":2380")
	if err != nil {
		t.Fatal(err)
	}
	return startMember(t, id, l, network.Host(name), "http://"+name+":2380", nil)
}

// A member was removed, and another one came to its address and needs a snapshot. The leader posted that on a connection that it
// had kept, and the new member waited for minutes.
func TestSnapshotDoesNotGoToAProcessThatHasEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := nettest.NewNetwork()
		leader := start(t, network, "m1", 1)
		endedProcess(t, network, leader)
		joining := start(t, network, "m2", 2)
		leader.AddRemote(2, []string{joining.url})
		leader.SendSnapshot(snapshotTo(2, 5), &database{left: 5000}, 5000)
		pass(time.Second)
		if got := leader.raft.reports(2); len(got) != 1 || !got[0] {
			t.Errorf("reports %v", got)
		}
		if joining.raft.count(raftpb.MsgSnap) != 1 {
			t.Error("no snapshot arrived")
		}
	})
}

func TestRemovedMemberLeavesNoConnectionToItsSuccessor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := nettest.NewNetwork()
		leader := start(t, network, "m1", 1)
		endedProcess(t, network, leader)
		leader.RemovePeer(9)
		joining := start(t, network, "m2", 2)
		leader.AddRemote(2, []string{joining.url})
		leader.Send([]*raftpb.Message{heartbeat(1, 2, 0)})
		pass(time.Second)
		if joining.raft.count(raftpb.MsgHeartbeat) != 1 {
			t.Error("the message did not arrive")
		}
	})
}

// The receiver has the whole database and ends before it answers, behind a proxy that keeps the connection open: all its other
// connections tell.
func TestSnapshotEndsWithTheStreamsOfItsReceiver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		members, network := simulated(t, 2, nil)
		members[1].raft.process = func(ctx context.Context, _ *raftpb.Message) error {
			<-ctx.Done()
			return ctx.Err()
		}
		members[0].SendSnapshot(snapshotTo(2, 5), &database{left: 5000}, 5000)
		pass(time.Minute)
		if n := len(members[0].raft.reports(2)); n != 0 {
			t.Fatal("gave up a receiver that is there")
		}
		network.Cut("m1", "m2")
		pass(20 * time.Second)
		if got := members[0].raft.reports(2); len(got) != 1 || got[0] {
			t.Errorf("reports %v", got)
		}
	})
}

func TestRemoveOthersLeavesConnectionsAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		members, _ := simulated(t, 3, nil)
		since := members[0].ActiveSince(2)
		members[0].AddRemote(4, []string{"http://m4:1"})
		members[0].RemoveOthers([]uint64{2, 7})
		pass(time.Second)
		if got := members[0].ActiveSince(2); got != since {
			t.Errorf("connected to member 2 since %v, it was %v", got, since)
		}
		if d := members[0].directory.Load(); len(d.peers) != 1 || d.remotes[4] != nil {
			t.Errorf("%d peers are left, remote %v", len(d.peers), d.remotes[4])
		}
	})
}
