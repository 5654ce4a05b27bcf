package probe

import (
	"context"
	"fmt"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/client"
	"quoin.dev/ctl/internal/observe/diagnosis"
)

// cluster has three fake members. The last one is the leader.
type cluster struct {
	members                           []*member
	listed                            []*pb.Member
	token, logins, alarmLists, hashes atomic.Int32
	alarm                             atomic.Bool
}

type member struct {
	pb.UnimplementedKVServer
	pb.UnimplementedAuthServer
	pb.UnimplementedClusterServer
	pb.UnimplementedMaintenanceServer
	*cluster
	id                uint64
	server            *grpc.Server
	clusterID         atomic.Uint64
	frozen, readsHang atomic.Bool
	writesHang        atomic.Bool

	// Set before the first round.
	onStatus           func(*pb.StatusResponse)
	onHash             func(context.Context, *pb.HashKVRequest, *pb.HashKVResponse) error
	ownList            []*pb.Member // instead of the cluster's
	noAuth             bool
	trailer            string
	statusErr, readErr error
	alarmErr           error
}

func startCluster(t *testing.T, opts ...grpc.ServerOption) (*cluster, client.Config) {
	c := &cluster{}
	for id := uint64(1); id <= 3; id++ {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		m := &member{cluster: c, id: id, server: grpc.NewServer(opts...)}
		pb.RegisterKVServer(m.server, m)
		pb.RegisterAuthServer(m.server, m)
		pb.RegisterClusterServer(m.server, m)
		pb.RegisterMaintenanceServer(m.server, m)
		c.members = append(c.members, m)
		c.listed = append(c.listed, &pb.Member{ID: id, Name: fmt.Sprint(id), ClientURLs: []string{l.Addr().String()}})
		go func() { _ = m.server.Serve(l) }()
		t.Cleanup(m.server.Stop)
	}
	return c, client.Config{Endpoints: c.listed[0].ClientURLs, Username: "u", Password: "p", Logger: zap.NewNop()}
}

// newProber returns a prober after its first round. Its requests outlive the test's context, so no round may wait for a timeout.
func newProber(t *testing.T, cfg client.Config) *Prober {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	cfg.Context = ctx
	p := New(cfg, time.Hour)
	t.Cleanup(p.Close)
	expect(t, p, diagnosis.Healthy)
	return p
}

func expect(t *testing.T, p *Prober, want diagnosis.Verdict) diagnosis.Facts {
	t.Helper()
	f, err := p.Facts()
	if r := diagnosis.Judge(f); err != nil || r.Verdict != want || p.cfg.Context.Err() != nil {
		t.Fatalf("got %v %q, error %v, context %v; want %v", r.Verdict, r.Reasons, err, p.cfg.Context.Err(), want)
	}
	return f
}

func (m *member) Authenticate(_ context.Context, r *pb.AuthenticateRequest) (*pb.AuthenticateResponse, error) {
	if m.noAuth {
		return nil, rpctypes.ErrGRPCAuthNotEnabled
	}
	m.logins.Add(1)
	if r.Password != "p" {
		return nil, rpctypes.ErrGRPCAuthFailed
	}
	return &pb.AuthenticateResponse{Token: fmt.Sprint(m.token.Load())}, nil
}

func (m *member) Status(ctx context.Context, _ *pb.StatusRequest) (*pb.StatusResponse, error) {
	if m.frozen.Load() {
		<-ctx.Done()
	}
	if !m.noAuth && !slices.Equal(metadata.ValueFromIncomingContext(ctx, "token"), []string{fmt.Sprint(m.token.Load())}) {
		return nil, rpctypes.ErrGRPCInvalidAuthToken
	}
	if m.statusErr != nil {
		return nil, m.statusErr
	}
	if m.trailer != "" {
		_ = grpc.SetTrailer(ctx, metadata.Pairs(statusDetailsKey, m.trailer))
	}
	s := &pb.StatusResponse{Header: m.header(), Leader: 3, RaftIndex: 20, RaftAppliedIndex: 20}
	if m.onStatus != nil {
		m.onStatus(s)
	}
	if m.alarm.Load() {
		s.Errors = []string{"memberID:1 alarm:NOSPACE"}
	}
	return s, nil
}

func (m *member) MemberList(context.Context, *pb.MemberListRequest) (*pb.MemberListResponse, error) {
	if m.ownList != nil {
		return &pb.MemberListResponse{Header: m.header(), Members: m.ownList}, nil
	}
	return &pb.MemberListResponse{Header: m.header(), Members: m.listed}, nil
}

func (m *member) header() *pb.ResponseHeader {
	return &pb.ResponseHeader{ClusterId: m.clusterID.Load(), MemberId: m.id, Revision: 10}
}

func (m *member) HashKV(ctx context.Context, r *pb.HashKVRequest) (*pb.HashKVResponse, error) {
	m.hashes.Add(1)
	response := &pb.HashKVResponse{Header: m.header(), HashRevision: r.Revision, Hash: 1}
	if m.onHash != nil {
		return response, m.onHash(ctx, r, response)
	}
	return response, nil
}

func (m *member) Range(ctx context.Context, _ *pb.RangeRequest) (*pb.RangeResponse, error) {
	if m.readErr != nil {
		return nil, m.readErr
	}
	if m.readsHang.Load() {
		<-ctx.Done()
	}
	return &pb.RangeResponse{}, ctx.Err()
}

func (m *member) Alarm(ctx context.Context, _ *pb.AlarmRequest) (*pb.AlarmResponse, error) {
	m.alarmLists.Add(1)
	if m.writesHang.Load() {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	if m.alarmErr != nil {
		return nil, m.alarmErr
	}
	if m.alarm.Load() {
		return &pb.AlarmResponse{Alarms: []*pb.AlarmMember{{MemberID: 1, Alarm: pb.AlarmType_NOSPACE}}}, nil
	}
	return &pb.AlarmResponse{}, nil
}
