package rpc

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"

	"quoin.dev/pkg/sleep"
	"quoin.dev/server/internal/request/redirect"
)

// fakeVerdicts is a member that serves until fail is called.
type fakeVerdicts struct {
	failed atomic.Bool
	leave  context.Context
	tell   context.CancelFunc // tells the clients to leave
}

func newFakeVerdicts() *fakeVerdicts {
	v := new(fakeVerdicts)
	v.leave, v.tell = context.WithCancel(context.Background())
	return v
}

func (v *fakeVerdicts) Changed() context.Context { return v.leave }
func (v *fakeVerdicts) Leave() context.Context   { return v.leave }

func (v *fakeVerdicts) Check(need redirect.Need) redirect.Reason {
	if !v.failed.Load() || need < redirect.Leader {
		return redirect.None
	}
	return redirect.NoLeader
}

// fromEtcdClient returns the context of a call from etcd's Go client, with more metadata.
func fromEtcdClient(ctx context.Context, pairs ...string) context.Context {
	ctx = peer.NewContext(ctx, &peer.Peer{Addr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}})
	return metadata.NewIncomingContext(ctx, metadata.Pairs(append(pairs, rpctypes.MetadataClientAPIVersionKey, "3.7")...))
}

// fakeMember has a leader and has started, until a test changes that.
type fakeMember struct {
	fakeLeadership
	learner atomic.Bool
	started chan struct{} // nil if it has
}

func (m *fakeMember) IsLearner() bool                          { return m.learner.Load() }
func (m *fakeMember) NotFounded() error                        { return nil }
func (m *fakeMember) Leaderless() (time.Time, <-chan struct{}) { return m.get() }
func (m *fakeMember) ElectionTimeout() time.Duration           { return time.Second }
func (m *fakeMember) RequestTimeout() time.Duration            { return 7 * time.Second }

func (m *fakeMember) Starting() <-chan struct{} {
	select {
	case <-m.started:
		return nil
	default:
		return m.started
	}
}

// newRedirector returns one whose redirects are disabled if v is nil.
func newRedirector(v verdicts) (*redirector, *fakeMember) {
	m := new(fakeMember)
	return &redirector{member: m, meter: new(Meter), monitor: v, noRedirects: v == nil}, m
}

func (r *redirector) put(ctx context.Context) error {
	_, err := r.admit(ctx, pb.KV_Put_FullMethodName, new(pb.PutRequest))
	return err
}

// A write that has reached its handler may commit, whatever becomes of this member. A redirect would apply it twice.
func TestForwardedWriteIsNotRedirected(t *testing.T) {
	w, m, v := NewWithT(t), serve(t, nil).m, newFakeVerdicts()
	r, _ := newRedirector(v)
	g := guards{r, &leaderGuard{leaderless: m.LeaderTracker.Leaderless}, access{identity{m: m}}}
	forwarded := 0
	put := func() error {
		info := &grpc.UnaryServerInfo{FullMethod: pb.KV_Put_FullMethodName}
		_, err := g.unary(fromEtcdClient(t.Context()), new(pb.PutRequest), info, func(ctx context.Context, _ any) (any, error) {
			forwarded++
			v.failed.Store(true)
			v.tell()
			_ = sleep.For(ctx, 100*time.Millisecond)
			return nil, rpctypes.ErrGRPCTimeout
		})
		return err
	}
	w.Expect(put()).To(MatchError(rpctypes.ErrGRPCTimeout))
	w.Expect(put()).To(MatchError(errNotSent))
	w.Expect(forwarded).To(Equal(1))
}

func TestCallWithNowhereToGoStays(t *testing.T) {
	for _, timeout := range []time.Duration{time.Minute, 48 * time.Hour, 0} {
		for _, roundTrip := range []time.Duration{0, 260 * time.Millisecond, 2 * time.Second} {
			synctest.Test(t, func(t *testing.T) {
				v := newFakeVerdicts()
				v.failed.Store(true)
				g, _ := newRedirector(v)
				deadline := time.Now().Add(timeout)
				attempt := func() error {
					ctx, left := fromEtcdClient(t.Context()), time.Until(deadline)
					if left > exactTimeout {
						left = left.Truncate(time.Second) + time.Second // as gRPC sends it
					}
					if timeout > 0 {
						var cancel context.CancelFunc
						ctx, cancel = context.WithTimeout(ctx, left)
						defer cancel()
					}
					return g.put(ctx)
				}
				redirects := 0
				for ; redirects < 100 && errors.Is(attempt(), errNotSent); redirects++ {
					time.Sleep(roundTrip + 25*time.Millisecond)
				}
				NewWithT(t).Expect(redirects).To(Equal(9), "timeout %v, round trip %v", timeout, roundTrip)
			})
		}
	}
}

func TestRedirectWaitsForARenewalOnlyUntilTheMemberRecovers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, v := NewWithT(t), newFakeVerdicts()
		v.failed.Store(true)
		g, _ := newRedirector(v)
		putAfterRenewal := func(key byte, metadata ...string) time.Duration {
			w.Expect(g.admit(fromEtcdClient(t.Context(), metadata...), pb.Lease_LeaseKeepAlive_FullMethodName, nil)).Error().To(MatchError(errNotSent))
			begun := time.Now()
			w.Expect(g.admit(fromEtcdClient(t.Context()), pb.KV_Put_FullMethodName, &pb.PutRequest{Key: []byte{key}})).Error().To(MatchError(errNotSent))
			return time.Since(begun)
		}
		needsLeader := []string{rpctypes.MetadataRequireLeaderKey, rpctypes.MetadataHasLeader}
		w.Expect(putAfterRenewal(1)).To(BeZero(), "KeepAliveOnce")
		w.Expect(putAfterRenewal(2, needsLeader...)).To(BeNumerically(">", 500*time.Millisecond))
		time.AfterFunc(streamBackoff+time.Millisecond, v.tell)
		w.Expect(putAfterRenewal(3, needsLeader...)).To(Equal(time.Millisecond))

		recovered, _ := newRedirector(newFakeVerdicts()) // before the wait has begun
		begun := time.Now()
		recovered.sleepWhileDenied(t.Context(), time.Second)
		w.Expect(time.Since(begun)).To(BeZero())
	})
}

func TestStartingMemberTurnsRenewalsAwayWithoutSpinning(t *testing.T) {
	for _, redirects := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			var v verdicts
			if redirects {
				v = newFakeVerdicts()
			}
			w := NewWithT(t)
			g, m := newRedirector(v)
			renew := func() error {
				_, err := g.admit(fromEtcdClient(t.Context()), pb.Lease_LeaseKeepAlive_FullMethodName, nil)
				return err
			}
			w.Expect(renew()).To(Succeed())
			m.started = make(chan struct{})
			attempts := 0
			for end := time.Now().Add(10 * time.Second); time.Now().Before(end) && attempts < 100; attempts++ {
				w.Expect(status.Code(renew())).To(Equal(codes.Unavailable))
			}
			w.Expect(attempts).To(BeNumerically("<", 55), "redirects: %t", redirects)
		})
	}
}

func TestWhichStreamsMove(t *testing.T) {
	const watch, renew = pb.Watch_Watch_FullMethodName, pb.Lease_LeaseKeepAlive_FullMethodName
	token := []string{rpctypes.TokenFieldNameGRPC, "t"}
	needsLeader := []string{rpctypes.MetadataRequireLeaderKey, rpctypes.MetadataHasLeader}
	otherClient := []string{rpctypes.MetadataRedirectKey, "false"}
	for name, c := range map[string]struct {
		method      string
		metadata    []string
		brief, long error // how it ends after 3 election timeouts without a leader, and when the clients are told to leave
	}{
		"watch":                             {watch, nil, nil, errNotSent},
		"watch with a token":                {watch, token, nil, nil},
		"watch of another client":           {watch, otherClient, nil, nil},
		"require-leader watch":              {watch, needsLeader, errNotSent, nil},
		"require-leader watch with a token": {watch, append(token, needsLeader...), errNotSent, nil},
		"renewals":                          {renew, nil, nil, nil},
		"require-leader renewals":           {renew, needsLeader, rpctypes.ErrGRPCNoLeader, nil},
	} {
		synctest.Test(t, func(t *testing.T) {
			v, member := newFakeVerdicts(), newGuarded()
			g, _ := newRedirector(v)
			member.moves = g.moves
			member.elect()
			ctx, cancel := context.WithCancel(fromEtcdClient(t.Context(), c.metadata...))
			go func() {
				member.ended <- g.stream(nil, bareStream{ctx: ctx}, c.method, func(_ any, s grpc.ServerStream) error {
					return member.stream(nil, s, &grpc.StreamServerInfo{FullMethod: c.method}, func(_ any, s grpc.ServerStream) error {
						<-s.Context().Done()
						return context.Cause(s.Context())
					})
				})
			}()
			expect := func(after time.Duration, want error) {
				time.Sleep(after)
				var got error
				if len(member.ended) > 0 {
					got = <-member.ended
				}
				if !errors.Is(got, want) {
					t.Errorf("%s: ended with %v, want %v", name, got, want)
				}
			}
			expect(time.Millisecond, nil)
			member.lose()
			v.failed.Store(true)
			expect(2900*time.Millisecond, nil)
			expect(200*time.Millisecond, c.brief)
			v.tell()
			expect(time.Second, c.long)
			cancel()
			time.Sleep(2 * time.Second) // for the leader guard's goroutine
		})
	}
}

// A member that joins learns only during its start that it is a learner.
func TestWaitingCallIsDecidedAgain(t *testing.T) {
	for _, want := range []error{nil, rpctypes.ErrGRPCNotSupportedForLearner, rpctypes.ErrGRPCNoLeader} {
		synctest.Test(t, func(t *testing.T) {
			g, m := newRedirector(nil)
			m.started = make(chan struct{})
			ctx := fromEtcdClient(t.Context(), rpctypes.MetadataRequireLeaderKey, rpctypes.MetadataHasLeader)
			NewWithT(t).Expect(status.Code(g.put(ctx))).To(Equal(codes.DeadlineExceeded), "which the client retries")
			time.AfterFunc(time.Second, func() {
				m.learner.Store(want == rpctypes.ErrGRPCNotSupportedForLearner)
				if want == rpctypes.ErrGRPCNoLeader {
					m.lose()
				}
				close(m.started)
			})
			if err := g.put(ctx); err != want {
				t.Errorf("the put ended with %v, want %v", err, want)
			}
		})
	}
}

func TestCallWaitsForALeaderOrAVerdict(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, v, begun := NewWithT(t), newFakeVerdicts(), time.Now()
		g, m := newRedirector(v)
		m.lose()
		time.AfterFunc(1500*time.Millisecond, m.elect)
		w.Expect(g.put(fromEtcdClient(t.Context()))).To(Succeed())
		m.lose()
		time.AfterFunc(2*time.Second, func() { v.failed.Store(true); v.tell() })
		w.Expect(g.put(fromEtcdClient(t.Context()))).To(MatchError(errNotSent))
		w.Expect(time.Since(begun)).To(Equal(3500 * time.Millisecond))
	})
}

// A client takes the refusal of a watch for its end. Between two leaders there is none for some milliseconds.
func TestRequestsWaitForTheNextLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewWithT(t)
		g, m := newRedirector(nil)
		ctx, cancel := context.WithCancel(needsLeader(t.Context()))
		m.lose()
		time.AfterFunc(900*time.Millisecond, m.elect)
		w.Expect(g.put(ctx)).To(Succeed())

		m.lose()
		lost := time.Now()
		time.AfterFunc(100*time.Millisecond, cancel)
		w.Expect(status.Code(g.put(ctx))).To(Equal(codes.Canceled))
		w.Expect(g.put(needsLeader(t.Context()))).To(MatchError(rpctypes.ErrGRPCNoLeader))
		w.Expect(time.Since(lost)).To(Equal(time.Second), "the time counts from the loss, not from the request")
	})
}

// over returns the context of a call on a new connection, which is that of a Go client if direct, and else that of a proxy.
func over(ctx context.Context, direct bool) (context.Context, *clientConn) {
	conn := new(clientConn)
	conn.preface.direct.Store(direct)
	remote := &net.TCPAddr{IP: net.ParseIP(clientHost), Port: 7}
	return peer.NewContext(ctx, &peer.Peer{Addr: remote, LocalAddr: &localAddr{conn: conn}}), conn
}

func TestAttemptsAreIdentifiedByOriginAndExactDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewWithT(t)
		for direct, want := range map[bool]string{true: clientHost + ":7", false: clientHost} {
			ctx, _ := over(t.Context(), direct)
			w.Expect(origin(ctx)).To(Equal(want))
		}
		w.Expect(origin(t.Context())).To(BeEmpty())
		for timeout, want := range map[time.Duration]time.Time{time.Hour: time.Now().Add(time.Hour), exactTimeout: {}} {
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			w.Expect(identify(ctx, pb.KV_Put_FullMethodName, nil).Deadline).To(Equal(want), "with a timeout of %v", timeout)
			cancel()
		}
		w.Expect(needOf(pb.Cluster_MemberList_FullMethodName, &pb.MemberListRequest{Linearizable: true})).To(Equal(redirect.CurrentData))
	})
}

func TestRetryOfACallThatStayedStaysAtOnce(t *testing.T) {
	simulate(t, func(t *testing.T, w *WithT, s *served) {
		v := newFakeVerdicts()
		v.failed.Store(true)
		r, _ := newRedirector(v)
		g := guards{redirects: r, access: access{identity{m: s.m}}}
		redirects := func(ctx context.Context) (n int) {
			info := &grpc.UnaryServerInfo{FullMethod: pb.KV_Range_FullMethodName}
			for ; n < 50; n++ {
				_, err := g.unary(ctx, new(pb.RangeRequest), info, func(context.Context, any) (any, error) {
					time.Sleep(10 * time.Second) // longer than attempts are remembered
					return nil, rpctypes.ErrGRPCTimeout
				})
				if !errors.Is(err, errNotSent) {
					break
				}
				time.Sleep(25 * time.Millisecond)
			}
			return n
		}
		w.Expect(redirects(fromEtcdClient(t.Context()))).To(Equal(9))
		w.Expect(redirects(fromEtcdClient(t.Context()))).To(BeZero())
		w.Expect(redirects(fromEtcdClient(t.Context(), rpctypes.MetadataRedirectKey, "true"))).To(Equal(50), "it has other members to try")
	})
}

func TestOnlyARedirectedWatchAsksItsClientToReconnect(t *testing.T) {
	for _, end := range []error{errNotSent, errBroken} {
		w := NewWithT(t)
		r, _ := newRedirector(newFakeVerdicts())
		ctx, conn := over(fromEtcdClient(t.Context()), true)
		w.Expect(r.stream(nil, bareStream{ctx: ctx}, pb.Watch_Watch_FullMethodName, func(_ any, s grpc.ServerStream) error {
			ctx = s.Context()
			return end
		})).To(MatchError(end))
		w.Expect(conn.out.inserted != nil).To(Equal(end == errNotSent))
		w.Expect(ctx.Err()).To(HaveOccurred(), "its context ends with it")
	}
}
