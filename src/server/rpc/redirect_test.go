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
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"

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

func (v *fakeVerdicts) Serves() bool             { return !v.failed.Load() }
func (v *fakeVerdicts) Changed() context.Context { return v.leave }
func (v *fakeVerdicts) Leave() context.Context   { return v.leave }

func (v *fakeVerdicts) Check(need redirect.Need) redirect.Reason {
	if v.Serves() || need < redirect.Leader {
		return redirect.None
	}
	return redirect.NoLeader
}

func (v *fakeVerdicts) Await(_ context.Context, need redirect.Need) redirect.Reason {
	return v.Check(need)
}

// fromEtcdClient returns the context of a call from etcd's Go client, with more metadata.
func fromEtcdClient(ctx context.Context, pairs ...string) context.Context {
	ctx = peer.NewContext(ctx, &peer.Peer{Addr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}})
	return metadata.NewIncomingContext(ctx, metadata.Pairs(append(pairs, rpctypes.MetadataClientAPIVersionKey, "3.7")...))
}

func newRedirectGuard(v verdicts) *redirectGuard {
	return &redirectGuard{redirector{meter: new(Meter), monitor: v}}
}

// A write that has reached its handler may commit, whatever becomes of this member. A redirect would apply it twice.
func TestForwardedWriteIsNotRedirected(t *testing.T) {
	w, m, v := NewWithT(t), serve(t, nil).m, newFakeVerdicts()
	g := guards{
		learnerGuard{m.IsLearner}, founderGuard{m.NotFounded}, &leaderGuard{leaderless: m.Leaderless},
		newRedirectGuard(v), newHoldGuard(m), access{identity{m: m}},
	}
	forwarded := 0
	put := func() error {
		info := &grpc.UnaryServerInfo{FullMethod: pb.KV_Put_FullMethodName}
		_, err := g.unary(fromEtcdClient(t.Context()), new(pb.PutRequest), info, func(ctx context.Context, _ any) (any, error) {
			forwarded++
			v.failed.Store(true)
			v.tell()
			sleep(ctx, 100*time.Millisecond)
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
				g, deadline := newRedirectGuard(v), time.Now().Add(timeout)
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
					_, err := g.admit(ctx, pb.KV_Put_FullMethodName, new(pb.PutRequest), nil)
					return err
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
		g := newRedirectGuard(v)
		putAfterRenewal := func(key byte, metadata ...string) time.Duration {
			w.Expect(g.admit(fromEtcdClient(t.Context(), metadata...), pb.Lease_LeaseKeepAlive_FullMethodName, nil, nil)).Error().To(MatchError(errNotSent))
			begun := time.Now()
			w.Expect(g.admit(fromEtcdClient(t.Context()), pb.KV_Put_FullMethodName, &pb.PutRequest{Key: []byte{key}}, nil)).Error().To(MatchError(errNotSent))
			return time.Since(begun)
		}
		needsLeader := []string{rpctypes.MetadataRequireLeaderKey, rpctypes.MetadataHasLeader}
		w.Expect(putAfterRenewal(1)).To(BeZero(), "KeepAliveOnce")
		w.Expect(putAfterRenewal(2, needsLeader...)).To(BeNumerically(">", 500*time.Millisecond))
		time.AfterFunc(streamBackoff+time.Millisecond, v.tell)
		w.Expect(putAfterRenewal(3, needsLeader...)).To(Equal(time.Millisecond))
	})
}

func TestStartingMemberTurnsRenewalsAwayWithoutSpinning(t *testing.T) {
	for _, redirects := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			w, g, stream := NewWithT(t), newRedirectGuard(nil), bareStream{ctx: fromEtcdClient(t.Context())}
			if redirects {
				g.monitor = newFakeVerdicts()
			}
			renew := func(hold *holdGuard) error {
				_, err := g.admitStream(stream, pb.Lease_LeaseKeepAlive_FullMethodName, nil, hold)
				return err
			}
			w.Expect(renew(new(holdGuard))).To(Succeed())
			attempts := 0
			for end := time.Now().Add(10 * time.Second); time.Now().Before(end) && attempts < 100; attempts++ {
				w.Expect(renew(neverStarts())).To(Or(MatchError(errNotSent), MatchError(errStarting)))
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
			g := newRedirectGuard(v)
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

func TestStreamedListIsRedirectedToRange(t *testing.T) {
	w, v := NewWithT(t), newFakeVerdicts()
	g := newRedirectGuard(v)
	list := func(ctx context.Context, r *pb.RangeRequest) error {
		_, err := g.admit(ctx, pb.KV_RangeStream_FullMethodName, r, nil)
		return err
	}
	w.Expect(list(fromEtcdClient(t.Context()), new(pb.RangeRequest))).To(Succeed())
	v.failed.Store(true)
	w.Expect(list(fromEtcdClient(t.Context()), new(pb.RangeRequest))).To(MatchError(errUseRange))
	w.Expect(list(fromEtcdClient(t.Context()), &pb.RangeRequest{Serializable: true})).To(Succeed())
	w.Expect(list(fromEtcdClient(t.Context(), rpctypes.MetadataRedirectKey, "true"), new(pb.RangeRequest))).To(Succeed())
	w.Expect(list(t.Context(), new(pb.RangeRequest))).To(Succeed())
}
