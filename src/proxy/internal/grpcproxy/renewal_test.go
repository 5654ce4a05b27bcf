package grpcproxy

import (
	"io"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/client"
	"quoin.dev/pkg/testkit"
)

// fakeLeases counts renewals and streams of them.
type fakeLeases struct {
	pb.UnimplementedLeaseServer
	renewed, open atomic.Int64
	end           chan error // of the next stream that is asked for something
}

func (l *fakeLeases) LeaseKeepAlive(s pb.Lease_LeaseKeepAliveServer) error {
	l.open.Add(1)
	defer l.open.Add(-1)
	for {
		r, err := s.Recv()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		l.renewed.Add(1)
		select {
		case err := <-l.end:
			return err
		default:
		}
		if err := s.Send(&pb.LeaseKeepAliveResponse{ID: r.ID, TTL: 60}); err != nil {
			return err
		}
	}
}

// etcd#13031: a proxy that renews by itself keeps a lease alive whose owner is gone.
func TestOnlyClientsRenewLeases(t *testing.T) {
	cluster := &fakeLeases{end: make(chan error, 1)}
	address, _ := fakeMember(t, func(s *grpc.Server) { pb.RegisterLeaseServer(s, cluster) })
	p, _ := start(t, address, nil)
	c := connect(t, p.Addr().String(), nil)
	stream, err := pb.NewLeaseClient(c.ActiveConnection()).LeaseKeepAlive(client.WithRequireLeader(testContext(t)))
	if err != nil {
		t.Fatal(err)
	}
	for id := range int64(3) {
		if err := stream.Send(&pb.LeaseKeepAliveRequest{ID: id}); err != nil {
			t.Fatal(err)
		}
		if resp, err := stream.Recv(); err != nil || resp.ID != id || resp.TTL != 60 {
			t.Fatalf("renewal: %v, %v", resp, err)
		}
	}
	if n := cluster.renewed.Load(); n != 3 {
		t.Errorf("3 renewals became %d", n)
	}
	_ = c.Close()
	testkit.WaitFor(t, "the stream to the cluster ends with that of the client", func() bool { return cluster.open.Load() == 0 })

	// A stream that wants a leader ends as at a member.
	stream, err = pb.NewLeaseClient(connect(t, p.Addr().String(), nil).ActiveConnection()).LeaseKeepAlive(client.WithRequireLeader(testContext(t)))
	if err != nil {
		t.Fatal(err)
	}
	cluster.end <- rpctypes.ErrGRPCNoLeader
	if err := stream.Send(&pb.LeaseKeepAliveRequest{ID: 1}); err != nil {
		t.Fatal(err)
	}
	if _, err := stream.Recv(); rpctypes.Error(err) != rpctypes.ErrNoLeader {
		t.Errorf("without a leader: %v", err)
	}
}
