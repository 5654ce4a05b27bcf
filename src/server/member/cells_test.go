package member

import (
	"context"
	"errors"
	"net"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/test/bufconn"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/errs"
	"quoin.dev/server/internal/base/health"
)

// reaction is enough for a member to act on a condition: a tick of the monitor, one of raft, and some round trips.
const reaction = 250 * time.Millisecond

// observed is a leader as its clients and its only running peer see it.
type observed struct {
	m, peer   *Member
	conn      *grpc.ClientConn
	snapshots atomic.Int32 // that have reached the peer's port
}

// behaviors has an experiment for each column of the table. It calls enter, which starts the condition, and reports whether the member
// still takes the action.
var behaviors = []struct {
	name   string
	action health.Action
	shows  func(t *testing.T, o *observed, enter func()) bool
}{
	{"passes the health check", health.Ready, func(t *testing.T, o *observed, enter func()) bool {
		enter()
		time.Sleep(latency)
		r, err := healthpb.NewHealthClient(o.conn).Check(t.Context(), &healthpb.HealthCheckRequest{})
		noError(t, err)
		return r.Status == healthpb.HealthCheckResponse_SERVING
	}},
	{"lists users", health.Accept, func(t *testing.T, o *observed, enter func()) bool {
		enter()
		_, err := pb.NewAuthClient(o.conn).UserList(t.Context(), &pb.AuthUserListRequest{})
		return err == nil
	}},
	{"continues a watch", health.ServeKeys, func(t *testing.T, o *observed, enter func()) bool {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		watch, err := pb.NewWatchClient(o.conn).Watch(ctx)
		noError(t, err)
		noError(t, watch.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: []byte("k")}}}))
		_, err = watch.Recv()
		noError(t, err)
		enter()
		o.peer.put(t, "k", "v")
		_, err = watch.Recv()
		return err == nil
	}},
	{"responds to a write in flight", health.ServeKeys, func(t *testing.T, o *observed, enter func()) bool {
		time.AfterFunc(latency, enter)
		_, err := pb.NewKVClient(o.conn).Put(t.Context(), &pb.PutRequest{Key: []byte("k")})
		return err == nil
	}},
	{"elects its peer", health.Vote, func(_ *testing.T, o *observed, enter func()) bool {
		enter()
		o.m.Node.TransferLeader(o.peer.ID)
		time.Sleep(reaction)
		return o.peer.leads()
	}},
	{"keeps the leadership", health.Lead, func(_ *testing.T, o *observed, enter func()) bool {
		term := o.peer.Node.Term()
		enter()
		time.Sleep(reaction)
		return o.peer.Node.Term() == term
	}},
	{"sends a snapshot", health.SendToPeer, func(_ *testing.T, o *observed, enter func()) bool {
		enter()
		o.m.catchup.SendSnapshot(&raftpb.Message{Type: raftpb.MsgSnap.Enum(), From: &o.m.ID, To: &o.peer.ID, Term: new(o.m.Node.Term())})
		time.Sleep(reaction)
		return o.snapshots.Swap(0) > 0
	}},
	{"serves a backup", health.SendToClient, func(t *testing.T, o *observed, enter func()) bool {
		enter()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		backup, err := pb.NewMaintenanceClient(o.conn).Snapshot(ctx, &pb.SnapshotRequest{})
		noError(t, err)
		_, err = backup.Recv()
		return err == nil
	}},
}

// CheckEveryCell requires that a member behaves as each cell of the table says, and the other way once that cell is inverted.
func CheckEveryCell(t *testing.T, newServer func(*Member) *grpc.Server) {
	for _, b := range behaviors {
		runSimulated(t, b.name, func(t *testing.T) {
			c := newTrio(t, nil)
			c.start(t, 0, 1)
			o := &observed{m: c.members[0], peer: c.members[1], conn: connectTo(t, newServer(c.members[0]))}
			defer o.m.Health.Pin(health.Stopped, errs.ErrStopped, 0) // ends the health service
			noError(t, o.m.Arbiter.CompareFirst(soonCtx(t)))
			c.putProxyBefore(1, http.StatusBadGateway, func(r *http.Request) bool { return r.URL.Path == "/raft/snapshot" && o.snapshots.Add(1) > 0 })
			for condition := range health.Conditions {
				// Unless the experiment is about elections, the member stays the leader. Its peer could not serve alone.
				var keep health.Action
				if b.action&(health.Vote|health.Lead) == 0 && !condition.Allows(health.Lead) {
					keep = health.Lead
				}
				for _, flip := range []health.Action{0, b.action} {
					o.m.Health.Pin(condition, nil, 0)
					time.Sleep(reaction)
					c.makeLeader(t, 0)
					o.m.put(t, "k", "v")
					got := b.shows(t, o, func() { o.m.Health.Pin(condition, errors.New("evidence"), flip|keep) })
					NewWithT(t).Expect(got).To(Equal(condition.Allows(b.action) == (flip == 0)), "%s; inverted: %v", condition, flip != 0)
				}
			}
		})
	}
}

// connectTo serves gRPC in memory until the end of the test.
func connectTo(t *testing.T, server *grpc.Server) *grpc.ClientConn {
	listener := bufconn.Listen(64 << 10)
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(server.Stop)
	conn, err := grpc.NewClient("passthrough:member", grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return listener.DialContext(ctx) }))
	noError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}
