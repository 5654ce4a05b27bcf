//go:build linux

package main

import (
	"context"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"

	"quoin.dev/api/authpb"
	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/pkg/vtcodec"
	"quoin.dev/quoin/internal/launch"
)

const (
	// clients send the requests of site.each.
	clients = 16
	// timeout bounds one measurement, with its preparation.
	timeout = 5 * time.Minute
)

// route is the way of the requests. The process that they reach first is measured.
type route struct {
	suffix string
	user   string   // if set, authentication is on, and this user sends the requests
	proxy  []string // if not nil, the flags of a gRPC proxy
}

var (
	direct    = route{}
	asRoot    = route{user: "root"}
	asUser    = route{suffix: "/auth", user: "user"}
	proxied   = route{suffix: "/proxy", proxy: []string{}}
	namespace = route{suffix: "/namespace", proxy: []string{"--namespace=n/"}}
)

// site is a running member with its clients. After the first error, ctx is done, and all requests fail at once.
type site struct {
	ctx    context.Context
	cancel context.CancelCauseFunc
	pb.KVClient
	pb.LeaseClient
	pb.AuthClient
	pb.WatchClient
	conn     *grpc.ClientConn
	pid      int             // of the measured process
	excluded time.Duration   // CPU time within the work that does not count
	root     context.Context // has root's token if authentication is on
}

// measure returns the CPU time that an operation of size n takes on a new member.
func measure(ctx context.Context, bin binaries, op operation, r route, n int) (time.Duration, error) {
	dir, err := os.MkdirTemp("", "quoin-growth-")
	if err != nil {
		return 0, err
	}
	defer os.RemoveAll(dir)
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	target, err := launch.New(ctx, "member", bin.server, dir, "http")
	if err != nil {
		return 0, err
	}
	target.Flags = []string{"--unsafe-no-fsync", "--max-txn-ops=1000000", "--max-request-bytes=10000000", "--bcrypt-cost=4"}
	target.Flags = append(target.Flags, "--heartbeat-interval=20", "--election-timeout=100") // for a quick start, and short leases
	launch.Bootstrap(target)
	defer target.Kill()
	if err := launch.Start(ctx, target); err != nil {
		return 0, err
	}
	if r.proxy != nil {
		proxy, err := launch.New(ctx, "proxy", bin.proxy, dir, "http")
		if err != nil {
			return 0, err
		}
		proxy.AsProxy([]string{target.Endpoint()}, append(r.proxy, "--max-send-bytes=10000000")...)
		defer proxy.Kill()
		if err := launch.Start(ctx, proxy); err != nil {
			return 0, err
		}
		target = proxy
	}
	s, err := connect(ctx, target.Endpoint())
	if err != nil {
		return 0, err
	}
	defer s.conn.Close()
	if s.pid = target.PID(); r.user != "" {
		s.enableAuth(r.user)
	}
	work := op.prepare(s, n)
	before := s.cpu()
	work()
	return s.cpu() - before - s.excluded, context.Cause(s.ctx)
}

func connect(ctx context.Context, address string) (*site, error) {
	conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultCallOptions(grpc.ForceCodecV2(vtcodec.Codec{}), grpc.MaxCallRecvMsgSize(1<<30)))
	if err != nil {
		return nil, err
	}
	s := &site{
		conn: conn, KVClient: pb.NewKVClient(conn), LeaseClient: pb.NewLeaseClient(conn), AuthClient: pb.NewAuthClient(conn),
		WatchClient: pb.NewWatchClient(conn),
	}
	s.ctx, s.cancel = context.WithCancelCause(ctx)
	s.root = s.ctx
	return s, nil
}

// cpu reads the CPU clock of the process, which is finer than /proc. See clock_getcpuclockid(3).
func (s *site) cpu() time.Duration {
	const schedulerClock = 2
	var t unix.Timespec
	s.check(nil, unix.ClockGettime(int32(^s.pid<<3|schedulerClock), &t))
	return time.Duration(t.Nano())
}

// unmeasured runs a preparation in the middle of the work.
func (s *site) unmeasured(prepare func()) {
	before := s.cpu()
	prepare()
	s.excluded += s.cpu() - before
}

// check takes the results of a call, and ends the measurement if it has failed.
func (s *site) check(_ any, err error) {
	if err != nil {
		s.cancel(err)
	}
}

// each calls f for 0 to n-1, from several clients.
func (s *site) each(n int, f func(i int)) {
	var next atomic.Int64
	var running sync.WaitGroup
	for range clients {
		running.Go(func() {
			for i := int(next.Add(1)) - 1; i < n && s.ctx.Err() == nil; i = int(next.Add(1)) - 1 {
				f(i)
			}
		})
	}
	running.Wait()
}

// enableAuth adds root, and a user with the role "role" that covers all keys of the operations. It then logs in.
func (s *site) enableAuth(as string) {
	for user, role := range map[string]string{"root": "root", "user": "role"} {
		s.check(s.UserAdd(s.ctx, &pb.AuthUserAddRequest{Name: user, Password: user}))
		s.check(s.RoleAdd(s.ctx, &pb.AuthRoleAddRequest{Name: role}))
		s.check(s.UserGrantRole(s.ctx, &pb.AuthUserGrantRoleRequest{User: user, Role: role}))
	}
	s.permit("role", allKeys, allKeysEnd)
	s.check(s.AuthEnable(s.ctx, &pb.AuthEnableRequest{}))
	s.root, s.ctx = s.logIn("root"), s.logIn(as)
}

func (s *site) logIn(user string) context.Context {
	r, err := s.Authenticate(s.ctx, &pb.AuthenticateRequest{Name: user, Password: user})
	s.check(r, err)
	return metadata.NewOutgoingContext(s.ctx, metadata.Pairs(rpctypes.TokenFieldNameGRPC, r.GetToken()))
}

func (s *site) permit(role string, key, end []byte) {
	permission := &authpb.Permission{PermType: authpb.Permission_READWRITE, Key: key, RangeEnd: end}
	s.check(s.RoleGrantPermission(s.root, &pb.AuthRoleGrantPermissionRequest{Name: role, Perm: permission}))
}

// allKeys and allKeysEnd bound the results of key.
var allKeys, allKeysEnd = []byte("k"), []byte("l")

// key returns distinct keys in a scattered order.
func key(i int) []byte { return fmt.Appendf(nil, "k%08x", uint32(i)*2654435761) }

// end returns the end of a range that has key(i) and no other result of key.
func end(i int) []byte { return append(key(i), '~') }

func name(i int) string { return string(key(i)) }
