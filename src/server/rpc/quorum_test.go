package rpc

import (
	"context"
	"maps"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"google.golang.org/grpc"
	"google.golang.org/grpc/status"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/api/usagepb"
	"quoin.dev/api/v3electionpb"
	"quoin.dev/api/v3lockpb"

	"quoin.dev/server/config"
	"quoin.dev/server/member"
)

// invoke returns a call of a handler. It has no connection, which would hide a response that comes after the deadline.
func invoke[Q, R any](handler func(context.Context, Q) (R, error), request Q) func(context.Context) error {
	return func(ctx context.Context) error {
		_, err := handler(ctx, request)
		return err
	}
}

// A member without a quorum may be behind, so it must not present its state as current. Only calls for local state still succeed.
func TestOnlyLocalCallsSucceedWithoutAQuorum(t *testing.T) {
	w, s := NewWithT(t), serve(t, nil)
	who := identity{m: s.m}
	kv, leases, users := &kvServer{identity: who}, &leaseServer{identity: who}, &authServer{identity: who}
	cluster, elections, locks := &clusterServer{m: s.m}, &electionServer{kv: kv}, &lockServer{kv: kv}
	lease := (&guarded{served: s}).lease(t)
	s.put(t, "election/1", "leader")
	local := &pb.RangeRequest{Key: key, Serializable: true}
	stream := func(r *pb.RangeRequest) func(context.Context) error {
		return func(ctx context.Context) error { return kv.RangeStream(r, hookedStream{ctx: ctx, sent: func() {}}) }
	}
	calls := map[string]struct {
		do    func(context.Context) error
		local bool
	}{
		"serializable Range":       {invoke(kv.Range, local), true},
		"serializable Txn":         {invoke(kv.Txn, txn(op(local))), true},
		"serializable RangeStream": {stream(local), true},
		"serializable MemberList":  {invoke(cluster.MemberList, &pb.MemberListRequest{}), true},

		"Range":           {do: invoke(kv.Range, &pb.RangeRequest{Key: key})},
		"RangeStream":     {do: stream(&pb.RangeRequest{Key: key})},
		"mixed Txn":       {do: invoke(kv.Txn, txn(op(local), op(&pb.RangeRequest{Key: key})))},
		"Put":             {do: invoke(kv.Put, &pb.PutRequest{Key: key})},
		"DeleteRange":     {do: invoke(kv.DeleteRange, &pb.DeleteRangeRequest{Key: key})},
		"LeaseGrant":      {do: invoke(leases.LeaseGrant, &pb.LeaseGrantRequest{TTL: 600})},
		"LeaseTimeToLive": {do: invoke(leases.LeaseTimeToLive, &pb.LeaseTimeToLiveRequest{ID: lease})},
		"AuthStatus":      {do: invoke(users.AuthStatus, &pb.AuthStatusRequest{})},
		"UserList":        {do: invoke(users.UserList, &pb.AuthUserListRequest{})},
		"RoleList":        {do: invoke(users.RoleList, &pb.AuthRoleListRequest{})},
		"MemberList":      {do: invoke(cluster.MemberList, &pb.MemberListRequest{Linearizable: true})},
		"Leader":          {do: invoke(elections.Leader, &v3electionpb.LeaderRequest{Name: []byte("election")})},
		"Lock":            {do: invoke(locks.Lock, &v3lockpb.LockRequest{Name: []byte("lock"), Lease: lease})},
	}
	for name, c := range calls {
		w.Expect(c.do(t.Context())).To(Succeed(), name)
	}
	absent := &pb.MemberAddRequest{PeerURLs: []string{"http://127.0.0.1:1"}}
	w.Expect(cluster.MemberAdd(t.Context(), absent)).Error().NotTo(HaveOccurred())
	for name, c := range calls {
		timeout := 20 * time.Millisecond
		if c.local {
			timeout = time.Minute
		}
		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		w.Expect(c.do(ctx) == nil).To(Equal(c.local), name)
		cancel()
	}
}

// Without the gate HideLeaderChanges, a write of any client that finds no leader gets etcd's error.
func TestErrorOfAWriteWithoutALeader(t *testing.T) {
	for hide, want := range map[bool]error{true: rpctypes.ErrGRPCTimeout, false: toWire(context.DeadlineExceeded)} {
		synctest.Test(t, func(t *testing.T) {
			m := readyMember(t, func(cfg *config.Config) { cfg.Features = config.Features{config.FeatureHideLeaderChanges: hide} })
			w, s := NewWithT(t), serveInMemory(t, m, Options{})
			s.loseQuorum(t)
			start := time.Now()
			_, err := s.kv.Put(t.Context(), &pb.PutRequest{Key: key})
			w.Expect(err).To(MatchError(want), "gate %t", hide)
			w.Expect(time.Since(start)).To(BeNumerically("~", m.Config.RequestTimeout(), time.Second))
		})
	}
}

// handlers returns a direct call of each handler that needs the member's state or the caller's identity.
func handlers(m *member.Member) (identified, others map[string]func(context.Context) error) {
	who := identity{m: m}
	kv, leases, users := &kvServer{identity: who}, &leaseServer{identity: who}, &authServer{identity: who}
	maintenance, elections, locks := &maintenanceServer{identity: who}, &electionServer{kv: kv}, &lockServer{kv: kv}
	local, leader := &pb.RangeRequest{Key: key, Serializable: true}, &v3electionpb.LeaderKey{Key: key}
	accepting := func(ctx context.Context) grpc.ServerStream { return willingStream{bareStream{ctx: ctx}} }
	identified = map[string]func(context.Context) error{
		"Range":              invoke(kv.Range, local),
		"Txn":                invoke(kv.Txn, txn(op(local))),
		"Put":                invoke(kv.Put, &pb.PutRequest{Key: key}),
		"DeleteRange":        invoke(kv.DeleteRange, &pb.DeleteRangeRequest{Key: key}),
		"Compact":            invoke(kv.Compact, &pb.CompactionRequest{Revision: 1}),
		"LeaseGrant":         invoke(leases.LeaseGrant, &pb.LeaseGrantRequest{TTL: 600}),
		"LeaseRevoke":        invoke(leases.LeaseRevoke, &pb.LeaseRevokeRequest{ID: 1}),
		"LeaseTimeToLive":    invoke(leases.LeaseTimeToLive, &pb.LeaseTimeToLiveRequest{ID: 1, Keys: true}),
		"LeaseLeases":        invoke(leases.LeaseLeases, &pb.LeaseLeasesRequest{}),
		"UserAdd":            invoke(users.UserAdd, &pb.AuthUserAddRequest{Name: "u", Password: "p"}),
		"UserChangePassword": invoke(users.UserChangePassword, &pb.AuthUserChangePasswordRequest{Name: "u", Password: "p"}),
		"UserGet":            invoke(users.UserGet, &pb.AuthUserGetRequest{Name: "u"}),
		"RoleGet":            invoke(users.RoleGet, &pb.AuthRoleGetRequest{Role: "r"}),
		"Alarm":              invoke(maintenance.Alarm, &pb.AlarmRequest{}),
		"Lock":               invoke(locks.Lock, &v3lockpb.LockRequest{Name: key}),
		"Unlock":             invoke(locks.Unlock, &v3lockpb.UnlockRequest{Key: key}),
		"Campaign":           invoke(elections.Campaign, &v3electionpb.CampaignRequest{Name: key, Lease: 1}),
		"Proclaim":           invoke(elections.Proclaim, &v3electionpb.ProclaimRequest{Leader: leader}),
		"Resign":             invoke(elections.Resign, &v3electionpb.ResignRequest{Leader: leader}),
		"RangeStream":        func(ctx context.Context) error { return kv.RangeStream(local, hookedStream{ctx: ctx, sent: func() {}}) },
		"LeaseKeepAlive": func(ctx context.Context) error {
			return leases.LeaseKeepAlive(&keepAliveStream{ServerStream: accepting(ctx)})
		},
	}
	others = map[string]func(context.Context) error{
		"Hash":       invoke(maintenance.Hash, &pb.HashRequest{}),
		"HashKV":     invoke(maintenance.HashKV, &pb.HashKVRequest{}),
		"Defragment": invoke(maintenance.Defragment, &pb.DefragmentRequest{}),
		"Space":      invoke(newTop(who).Space, &usagepb.SpaceRequest{}),
		"Snapshot": func(ctx context.Context) error {
			return maintenance.Snapshot(nil, &snapshotStream{ServerStream: accepting(ctx)})
		},
	}
	return identified, others
}

type (
	keepAliveStream = grpc.GenericServerStream[pb.LeaseKeepAliveRequest, pb.LeaseKeepAliveResponse]
	snapshotStream  = grpc.GenericServerStream[pb.SnapshotRequest, pb.SnapshotResponse]
)

func TestHandlersOfAStoppedMemberReportThat(t *testing.T) {
	simulate(t, func(t *testing.T, w *WithT, s *served) {
		s.m.Stop()
		calls, others := handlers(s.m)
		maps.Copy(calls, others)
		for name, do := range calls {
			w.Expect(status.Convert(do(t.Context())).Message()).To(Equal("etcdserver: server stopped"), name)
		}
	})
}

// A token may expire between the access check and the handler.
func TestHandlersRejectAnInvalidTokenThemselves(t *testing.T) {
	simulate(t, func(t *testing.T, w *WithT, s *served) {
		ctx := s.guard(t).from(t.Context(), forger)
		calls, _ := handlers(s.m)
		for name, do := range calls {
			w.Expect(status.Convert(do(ctx)).Message()).To(Equal("etcdserver: invalid auth token"), name)
		}
	})
}
