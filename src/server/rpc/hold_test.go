package rpc

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
)

func TestWhichCallsAreHeld(t *testing.T) {
	const timeout = 7 * time.Second
	for name, c := range map[string]struct {
		method               string
		request              any
		starting, leaderless bool // whether it is held then
	}{
		"put":               {pb.KV_Put_FullMethodName, new(pb.PutRequest), true, true},
		"get":               {pb.KV_Range_FullMethodName, new(pb.RangeRequest), true, false},
		"reading txn":       {pb.KV_Txn_FullMethodName, &pb.TxnRequest{Success: []*pb.RequestOp{readOp()}}, true, false},
		"role add":          {pb.Auth_RoleAdd_FullMethodName, new(pb.AuthRoleAddRequest), true, false},
		"member promote":    {pb.Cluster_MemberPromote_FullMethodName, new(pb.MemberPromoteRequest), true, false},
		"login":             {pb.Auth_Authenticate_FullMethodName, new(pb.AuthenticateRequest), false, false},
		"serializable get":  {pb.KV_Range_FullMethodName, &pb.RangeRequest{Serializable: true}, false, false},
		"local member list": {pb.Cluster_MemberList_FullMethodName, new(pb.MemberListRequest), false, false},
		"status":            {pb.Maintenance_Status_FullMethodName, new(pb.StatusRequest), false, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			w, m := NewWithT(t), newGuarded()
			g := &holdGuard{leaderless: m.leaderless, timeout: timeout}
			// expect ends the state one second into a second call.
			expect := func(state string, held bool, end func()) {
				code, took := codes.OK, time.Duration(0)
				if held {
					code, took = codes.DeadlineExceeded, timeout+time.Second
				}
				begun, ctx := time.Now(), fromEtcdClient(t.Context())
				w.Expect(g.wait(t.Context(), c.method, c.request)).To(Succeed(), "%s of another client, %s", name, state)
				w.Expect(status.Code(g.wait(ctx, c.method, c.request))).To(Equal(code), "%s, %s", name, state)
				time.AfterFunc(time.Second, end)
				w.Expect(g.wait(ctx, c.method, c.request)).To(Succeed(), "%s, %s", name, state)
				w.Expect(time.Since(begun)).To(Equal(took), "%s, %s", name, state)
				time.Sleep(2 * time.Second)
			}
			m.elect()
			for last := range 2 { // The events occur in either order.
				events := []chan struct{}{make(chan struct{}), make(chan struct{})}
				g.startup = []<-chan struct{}{events[0], events[1]}
				close(events[1-last])
				expect("starting", c.starting, func() { close(events[last]) })
			}
			expect("serving", false, func() {})
			m.lose()
			expect("without a leader", c.leaderless, m.elect)
		})
	}
}

// A member that joins learns only during its start that it is a learner.
func TestHeldCallIsCheckedAgain(t *testing.T) {
	m := serve(t, nil).m
	for _, want := range []error{nil, rpctypes.ErrGRPCNotSupportedForLearner, rpctypes.ErrGRPCNoLeader} {
		var learner atomic.Bool
		l, started := newGuarded(), make(chan struct{})
		l.elect()
		hold := &holdGuard{startup: []<-chan struct{}{started}, leaderless: l.leaderless, timeout: time.Minute}
		g := guards{
			learnerGuard{learner.Load}, founderGuard{m.NotFounded}, &l.leaderGuard, newRedirectGuard(nil), hold, access{identity{m: m}},
		}
		time.AfterFunc(50*time.Millisecond, func() {
			learner.Store(want == rpctypes.ErrGRPCNotSupportedForLearner)
			if want == rpctypes.ErrGRPCNoLeader {
				l.lose()
			}
			close(started)
		})
		ctx := fromEtcdClient(t.Context(), rpctypes.MetadataRequireLeaderKey, rpctypes.MetadataHasLeader)
		info := &grpc.UnaryServerInfo{FullMethod: pb.KV_Put_FullMethodName}
		if _, err := g.unary(ctx, new(pb.PutRequest), info, func(context.Context, any) (any, error) { return nil, nil }); err != want {
			t.Errorf("the put ended with %v, want %v", err, want)
		}
	}
}

func readOp() *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: new(pb.RangeRequest)}}
}

func neverStarts() *holdGuard {
	return &holdGuard{startup: []<-chan struct{}{make(chan struct{})}, timeout: time.Second}
}

// receivedStream has delivered its request.
type receivedStream struct{ bareStream }

func (receivedStream) RecvMsg(any) error { return nil }

func TestStreamedListFallsBackToRangeIfTheStartTakesLong(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, hold := NewWithT(t), neverStarts()
		s := listStream{receivedStream{bareStream{ctx: fromEtcdClient(t.Context())}}, newRedirectGuard(newFakeVerdicts()), hold}
		w.Expect(s.RecvMsg(&pb.RangeRequest{Serializable: true})).To(Succeed())
		w.Expect(s.RecvMsg(new(pb.RangeRequest))).To(MatchError(errUseRange))
		started := make(chan struct{})
		hold.startup[0] = started
		time.AfterFunc(hold.timeout/2, func() { close(started) })
		w.Expect(s.RecvMsg(new(pb.RangeRequest))).To(Succeed())
	})
}
