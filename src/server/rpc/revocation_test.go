package rpc

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"quoin.dev/api/authpb"
	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/api/v3electionpb"
	"quoin.dev/api/v3lockpb"

	"quoin.dev/server/config"
)

// administered is a guarded member in simulated time. Its methods act as root.
type administered struct {
	*guarded
	t     *testing.T
	w     *WithT
	users pb.AuthClient
}

// tokenTTL is the lifetime of both kinds of tokens.
const tokenTTL = 5 * time.Minute

// withEachToken runs a test with simple tokens and with JWTs. The client has a small window, so that a stream stalls if it is not read.
func withEachToken(t *testing.T, name string, test func(*administered)) {
	secret := filepath.Join(t.TempDir(), "secret")
	NewWithT(t).Expect(os.WriteFile(secret, []byte(strings.Repeat("s", 64)), 0o600)).To(Succeed())
	for kind, option := range map[string]string{"simple": "simple", "JWT": "jwt,sign-method=HS256,ttl=5m,priv-key=" + secret} {
		t.Run(name+"/"+kind, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := readyMember(t, func(cfg *config.Config) {
					smallest(cfg)
					cfg.Security.AuthToken = option
				})
				s := serveInMemory(t, m, Options{}, grpc.WithStaticStreamWindowSize(64<<10))
				test(&administered{s.guard(t), t, NewWithT(t), pb.NewAuthClient(s.conn)})
			})
		})
	}
}

// login returns a context with a new token, which outlasts that token.
func (a *administered) login(user string) context.Context {
	a.t.Helper()
	r, err := a.users.Authenticate(a.t.Context(), &pb.AuthenticateRequest{Name: user, Password: "secret of " + user})
	a.w.Expect(err).NotTo(HaveOccurred())
	ctx, cancel := context.WithTimeout(a.t.Context(), 4*tokenTTL)
	a.t.Cleanup(cancel)
	return metadata.AppendToOutgoingContext(ctx, rpctypes.TokenFieldNameGRPC, r.Token)
}

func (a *administered) must(_ any, err error) {
	a.t.Helper()
	a.w.Expect(err).NotTo(HaveOccurred())
}

func (a *administered) write(key, value string) {
	a.t.Helper()
	a.must(a.kv.Put(a.login(root), &pb.PutRequest{Key: []byte(key), Value: []byte(value)}))
}

func (a *administered) revokeRole() {
	a.must(a.users.UserRevokeRole(a.login(root), &pb.AuthUserRevokeRoleRequest{Name: limited, Role: "some"}))
}

func (a *administered) revokeRange(key, end string) {
	a.must(a.users.RoleRevokePermission(a.login(root), &pb.AuthRoleRevokePermissionRequest{Role: "some", Key: []byte(key), RangeEnd: []byte(end)}))
}

// changePassword keeps the text, so that login continues to work.
func (a *administered) changePassword(user string) {
	a.must(a.users.UserChangePassword(a.login(root), &pb.AuthUserChangePasswordRequest{Name: user, Password: "secret of " + user}))
}

func (a *administered) changeAnotherUser() { a.changePassword(bare) }

func (a *administered) disable() {
	a.must(a.users.AuthDisable(a.login(root), &pb.AuthDisableRequest{}))
}

func (a *administered) enable() { a.must(a.users.AuthEnable(a.t.Context(), &pb.AuthEnableRequest{})) }

func (a *administered) watch(ctx context.Context, keys ...string) watches {
	a.t.Helper()
	c := a.watches(ctx, a.t)
	for _, key := range keys {
		a.w.Expect(c.create(&pb.WatchCreateRequest{Key: []byte(key)})).To(HaveField("Canceled", false))
	}
	return c
}

// revocations are the ways in which a client loses access to the keys from e to f. begin returns the context of its call.
var revocations = map[string]struct {
	begin  func(*administered) context.Context
	revoke func(*administered)
}{
	"role revoked":       {asLimited, (*administered).revokeRole},
	"permission revoked": {asLimited, func(a *administered) { a.revokeRange("e", "f") }},
	"password changed":   {asLimited, func(a *administered) { a.changePassword(limited) }},
	"role deleted": {asLimited, func(a *administered) {
		a.must(a.users.RoleDelete(a.login(root), &pb.AuthRoleDeleteRequest{Role: "some"}))
	}},
	"user deleted": {asLimited, func(a *administered) {
		a.must(a.users.UserDelete(a.login(root), &pb.AuthUserDeleteRequest{Name: limited}))
	}},
	"authentication enabled": {anonymously, (*administered).enable},
}

func asLimited(a *administered) context.Context { return a.login(limited) }

func anonymously(a *administered) context.Context {
	a.disable()
	return a.as(a.t, nobody)
}

// expectRefusal checks that a call has ended, and not because its client has given up.
func (a *administered) expectRefusal(err error) {
	a.t.Helper()
	a.w.Expect(err).To(HaveOccurred())
	a.w.Expect(err).NotTo(MatchError(io.EOF))
	a.w.Expect(status.Code(err)).NotTo(Equal(codes.DeadlineExceeded))
}

func TestRevocationEndsAnIdleWatch(t *testing.T) {
	for name, c := range revocations {
		withEachToken(t, name, func(a *administered) {
			stream := a.watch(c.begin(a), "e")
			c.revoke(a)
			if r, err := stream.Recv(); err != nil {
				a.w.Expect(status.Code(err)).To(Equal(codes.Unavailable), "so that the client logs in again")
			} else {
				a.w.Expect(r).To(HaveField("CancelReason", rpctypes.ErrGRPCPermissionDenied.Error()))
			}
		})
	}
}

func TestRevocationEndsAnObserver(t *testing.T) {
	for name, c := range revocations {
		withEachToken(t, name, func(a *administered) {
			a.write("e/1", "old")
			stream, err := v3electionpb.NewElectionClient(a.conn).Observe(c.begin(a), &v3electionpb.LeaderRequest{Name: []byte("e")})
			a.must(nil, err)
			a.must(stream.Recv())
			synctest.Wait()
			c.revoke(a)
			a.write("e/1", "new")
			_, err = stream.Recv()
			a.expectRefusal(err)
		})
	}
}

// awaitLock queues a caller behind the key e/1, and returns the result of its call.
func (a *administered) awaitLock(ctx context.Context) <-chan error {
	result := make(chan error, 1)
	go func() {
		_, err := v3lockpb.NewLockClient(a.conn).Lock(ctx, &v3lockpb.LockRequest{Name: []byte("e"), Lease: a.keyless})
		result <- err
	}()
	a.w.Eventually(a.waiters).Should(BeEquivalentTo(2))
	synctest.Wait()
	return result
}

func (a *administered) waiters() (int64, error) {
	ctx := a.t.Context()
	if a.m.Store.Auth.View().Enabled() {
		ctx = a.login(root)
	}
	r, err := a.kv.Range(ctx, &pb.RangeRequest{Key: []byte("e/"), RangeEnd: []byte("e0")})
	return r.GetCount(), err
}

func TestRevocationRemovesAWaiterFromItsLock(t *testing.T) {
	test := func(a *administered, begin func(*administered) context.Context, revoke func(*administered)) {
		a.write("e/1", "holder")
		result := a.awaitLock(begin(a))
		revoke(a)
		a.expectRefusal(<-result)
		a.w.Expect(a.waiters()).To(BeEquivalentTo(1))
	}
	for name, c := range revocations {
		withEachToken(t, name, func(a *administered) { test(a, c.begin, c.revoke) })
	}
	withEachToken(t, "only reading is left", func(a *administered) {
		test(a, asLimited, func(a *administered) {
			read := &authpb.Permission{PermType: authpb.READ, Key: []byte("e"), RangeEnd: []byte("f")}
			a.must(a.users.RoleGrantPermission(a.login(root), &pb.AuthRoleGrantPermissionRequest{Name: "some", Perm: read}))
		})
	})
}

// fill writes more than a stream that is not read can take.
func (a *administered) fill(prefix string) {
	for _, suffix := range "0123456789abcdefghijklmnopqrstuvwxyz" {
		a.write(prefix+string(suffix), strings.Repeat("v", 100<<10))
	}
}

// drain reads a stream to its end, and returns the error.
func drain[T any](stream grpc.ServerStreamingClient[T]) error {
	for {
		if _, err := stream.Recv(); err != nil {
			return err
		}
	}
}

func (a *administered) beginRangeStream(ctx context.Context) grpc.ServerStreamingClient[pb.RangeStreamResponse] {
	stream, err := a.kv.RangeStream(ctx, &pb.RangeRequest{Key: []byte("e"), RangeEnd: []byte("f")})
	a.must(nil, err)
	synctest.Wait()
	return stream
}

func TestRevocationEndsARangeStream(t *testing.T) {
	for name, c := range revocations {
		withEachToken(t, name, func(a *administered) {
			a.fill("e")
			stream := a.beginRangeStream(c.begin(a))
			c.revoke(a)
			a.expectRefusal(drain(stream))
		})
	}
}

func TestSnapshotLastsAsLongAsItsLogin(t *testing.T) {
	asRoot := func(a *administered) context.Context { return a.login(root) }
	for name, c := range map[string]struct {
		begin  func(*administered) context.Context
		change func(*administered)
		want   error
	}{
		"password changed":       {asRoot, func(a *administered) { a.changePassword(root) }, rpctypes.ErrGRPCAuthOldRevision},
		"authentication enabled": {anonymously, (*administered).enable, rpctypes.ErrGRPCUserEmpty},
		"another user changed":   {asRoot, (*administered).changeAnotherUser, io.EOF},
	} {
		withEachToken(t, name, func(a *administered) {
			a.fill("e")
			stream, err := pb.NewMaintenanceClient(a.conn).Snapshot(c.begin(a), &pb.SnapshotRequest{})
			a.must(nil, err)
			a.must(stream.Recv())
			c.change(a)
			a.w.Expect(drain(stream)).To(MatchError(c.want))
		})
	}
}

func TestAllowedCallsContinue(t *testing.T) {
	for name, change := range map[string]func(*administered){
		"token expired":            func(a *administered) { time.Sleep(2 * tokenTTL); a.changeAnotherUser() },
		"another user changed":     (*administered).changeAnotherUser,
		"other permission revoked": func(a *administered) { a.revokeRange("c", "d") },
		"disabled and enabled":     func(a *administered) { a.disable(); a.enable() },
	} {
		withEachToken(t, name, func(a *administered) {
			a.write("e/1", "holder")
			a.fill("ez")
			ctx := a.login(limited)
			watch, lock, list := a.watch(ctx, "a"), a.awaitLock(ctx), a.beginRangeStream(ctx)
			change(a)
			a.w.Expect(drain(list)).To(MatchError(io.EOF))
			a.write("a", "new")
			a.w.Expect(watch.Recv()).To(HaveField("Events", HaveLen(1)))
			a.must(a.kv.DeleteRange(a.login(root), &pb.DeleteRangeRequest{Key: []byte("e/1")}))
			a.w.Expect(<-lock).To(Succeed())
		})
	}
}

func TestStalledStreamLosesOnlyTheRevokedEvents(t *testing.T) {
	for name, canceledByClient := range map[string]bool{"open watch": false, "canceled watch": true} {
		withEachToken(t, name, func(a *administered) {
			const kept, revoked, events = 0, 1, 8
			stream := a.watch(a.login(limited), "a", "e")
			for range events - 1 {
				a.write("a", strings.Repeat("v", 100<<10))
			}
			a.revokeRange("e", "f")
			a.write("e", "secret")
			if canceledByClient {
				cancel := &pb.WatchRequest_CancelRequest{CancelRequest: &pb.WatchCancelRequest{WatchId: revoked}}
				a.w.Expect(stream.Send(&pb.WatchRequest{RequestUnion: cancel})).To(Succeed())
				synctest.Wait()
			}
			a.write("a", "last")
			for received, canceled := 0, false; received < events || !canceled; {
				r, err := stream.Recv()
				a.must(nil, err)
				if r.WatchId == kept {
					received += len(r.Events)
					continue
				}
				a.w.Expect(r.Events).To(BeEmpty())
				canceled = r.Canceled
			}
		})
	}
}

func TestGoClientLearnsWhereToResumeAfterItsLogin(t *testing.T) {
	withEachToken(t, "authentication enabled", func(a *administered) {
		ctx := metadata.AppendToOutgoingContext(anonymously(a), rpctypes.MetadataClientAPIVersionKey, "3.7")
		stream := a.watch(ctx, "a")
		latest := a.put(a.t, "other", "").Header.Revision
		synctest.Wait()
		a.enable()
		a.w.Expect(stream.Recv()).To(HaveField("Header.Revision", latest), "earlier revisions may be compacted")
		a.w.Expect(stream.Recv()).Error().To(WithTransform(status.Code, Equal(codes.Unavailable)))
	})
}

func TestChangedPasswordEndsRootsTokens(t *testing.T) {
	withEachToken(t, "root", func(a *administered) {
		maintenance, cluster := pb.NewMaintenanceClient(a.conn), pb.NewClusterClient(a.conn)
		old := a.login(root)
		a.must(a.users.RoleAdd(old, &pb.AuthRoleAddRequest{Name: "first"}))
		a.must(a.users.RoleAdd(old, &pb.AuthRoleAddRequest{Name: "second"}))
		a.changePassword(root)
		snapshot, err := maintenance.Snapshot(old, &pb.SnapshotRequest{})
		a.must(nil, err)
		errorOf := func(_ any, err error) error { return err }
		for call, err := range map[string]error{
			"snapshot":   drain(snapshot),
			"password":   errorOf(a.users.UserChangePassword(old, &pb.AuthUserChangePasswordRequest{Name: root, Password: "other"})),
			"user get":   errorOf(a.users.UserGet(old, &pb.AuthUserGetRequest{Name: root})),
			"hash":       errorOf(maintenance.HashKV(old, &pb.HashKVRequest{})),
			"status":     errorOf(maintenance.Status(old, &pb.StatusRequest{})),
			"member add": errorOf(cluster.MemberAdd(old, &pb.MemberAddRequest{PeerURLs: []string{"http://192.0.2.2:2380"}, IsLearner: true})),
			"revoke":     errorOf(pb.NewLeaseClient(a.conn).LeaseRevoke(old, &pb.LeaseRevokeRequest{ID: a.foreign})),
		} {
			a.w.Expect(err).To(Or(MatchError(rpctypes.ErrGRPCInvalidAuthToken), MatchError(rpctypes.ErrGRPCAuthOldRevision)), call)
		}
		a.must(a.users.RoleAdd(a.login(root), &pb.AuthRoleAddRequest{Name: "third"}))
	})
}

// A restarted member cannot tell whether a JWT is older than its user's password.
func TestRestartKeepsTheLeasesOfAnOlderJWT(t *testing.T) {
	secret := filepath.Join(t.TempDir(), "secret")
	NewWithT(t).Expect(os.WriteFile(secret, []byte(strings.Repeat("s", 64)), 0o600)).To(Succeed())
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		start := func() *served {
			return serveInMemory(t, readyMember(t, func(cfg *config.Config) {
				smallest(cfg)
				cfg.DataDir, cfg.Security.AuthToken = dir, "jwt,sign-method=HS256,ttl=5m,priv-key="+secret
			}), Options{})
		}
		s := start()
		a := &administered{s.guard(t), t, NewWithT(t), pb.NewAuthClient(s.conn)}
		old := a.login(root)
		renew := func() error {
			stream, err := pb.NewLeaseClient(a.conn).LeaseKeepAlive(old)
			a.must(nil, err)
			a.must(nil, stream.Send(&pb.LeaseKeepAliveRequest{ID: a.foreign}))
			_, err = stream.Recv()
			return err
		}
		a.changeAnotherUser()
		a.m.Stop()
		a.served = start()
		a.users = pb.NewAuthClient(a.conn)

		a.w.Expect(renew()).To(Succeed())
		a.w.Expect(a.users.RoleAdd(old, &pb.AuthRoleAddRequest{Name: "new"})).Error().To(MatchError(rpctypes.ErrGRPCAuthOldRevision))
		a.changePassword(root)
		a.w.Expect(renew()).To(MatchError(rpctypes.ErrGRPCAuthOldRevision))
	})
}

func TestCertificateKeepsItsWatchesWhenAuthenticationIsEnabled(t *testing.T) {
	withEachToken(t, "limited", func(a *administered) {
		certified := func(server any, stream grpc.ServerStream, _ *grpc.StreamServerInfo, handler grpc.StreamHandler) error {
			return handler(server, &guardedStream{ServerStream: stream, ctx: shown(stream.Context(), limited)})
		}
		s := serveInMemory(a.t, a.m, Options{CertificatesName: true, Additional: []grpc.ServerOption{grpc.StreamInterceptor(certified)}})
		stream := s.watches(anonymously(a), a.t)
		a.must(stream.create(&pb.WatchCreateRequest{Key: []byte("a")}))
		a.must(stream.create(&pb.WatchCreateRequest{Key: []byte("forbidden")}))
		a.enable()
		a.w.Expect(stream.Recv()).To(And(HaveField("Canceled", true), HaveField("WatchId", int64(1))))
		a.write("a", "new")
		a.w.Expect(stream.Recv()).To(HaveField("Events", HaveLen(1)))
	})
}
