package rpc

import (
	"context"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"

	"quoin.dev/server/apply"
	"quoin.dev/server/internal/request/redirect"
	"quoin.dev/server/member"
)

// errStarting rejects a call that cannot be held until the member has started. etcd's client keeps its streams open after it.
var errStarting = status.Error(codes.Unavailable, rpctypes.WaitingText+": it is catching up with its cluster")

// holdGuard lets a call of etcd's client wait until its own deadline where etcd would. The client gives up after a handler's timeout,
// because the outcome is unknown. So the call waits before its handler, and then gets DeadlineExceeded, which the client retries.
type holdGuard struct {
	// startup has the events that complete the member's start. etcd serves no connection before them, whereas this member does after 5 s.
	startup []<-chan struct{}
	// leaderless is leaderGuard.leaderless.
	leaderless func() (since time.Time, ended <-chan struct{})
	timeout    time.Duration // of a request
}

func newHoldGuard(m *member.Member) *holdGuard {
	return &holdGuard{startup: []<-chan struct{}{m.Ready(), m.Compared()}, leaderless: m.Leaderless, timeout: m.RequestTimeout()}
}

// starting reports whether the member has yet to complete its start.
func (g *holdGuard) starting() bool {
	for _, event := range g.startup {
		select {
		case <-event:
		default:
			return true
		}
	}
	return false
}

// awaitsStart reports whether a call is held while the member starts. A login is not: it may succeed earlier, and without it an operator
// could not ask for the status. See authServer.Authenticate.
func awaitsStart(method string, request any) bool {
	return needOf(method, request) == redirect.CurrentData && method != pb.Auth_Authenticate_FullMethodName
}

// wait holds a call that needs current data while the member starts, and a write while it has no leader.
func (g *holdGuard) wait(ctx context.Context, method string, request any) error {
	var awaited []<-chan struct{}
	if g.starting() {
		if awaitsStart(method, request) {
			awaited = g.startup
		}
	} else if since, elected := g.leaderless(); !since.IsZero() && isWrite(request) {
		awaited = append(awaited, elected)
	}
	if len(awaited) == 0 || clientOf(ctx) != etcdClient {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, g.timeout)
	defer cancel()
	for _, event := range awaited {
		select {
		case <-event:
		case <-ctx.Done():
			return toWire(ctx.Err())
		}
	}
	return nil
}

func isWrite(request any) bool {
	switch r := request.(type) {
	case *pb.PutRequest, *pb.DeleteRangeRequest, *pb.CompactionRequest, *pb.LeaseGrantRequest, *pb.LeaseRevokeRequest:
		return true
	case *pb.TxnRequest:
		return !apply.OnlyReads(r)
	}
	return false
}
