package rpc

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"quoin.dev/api/rpctypes"
)

// bareStream is a stream with nothing but a context.
type bareStream struct {
	grpc.ServerStream
	ctx context.Context
}

func (s bareStream) Context() context.Context { return s.ctx }

// fakeLeadership is what a leaderGuard sees of its member.
type fakeLeadership struct {
	mu    sync.Mutex // guards what follows
	lost  time.Time
	ended chan struct{}
}

func (l *fakeLeadership) lose() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lost, l.ended = time.Now(), make(chan struct{})
}

func (l *fakeLeadership) elect() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lost = time.Time{}
	close(l.ended)
}

func (l *fakeLeadership) get() (time.Time, <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.lost, l.ended
}

// guardedMember is a leaderGuard of a member without a leader, and calls through it.
type guardedMember struct {
	fakeLeadership
	leaderGuard
	ended chan error // of the streams
}

func newGuarded() *guardedMember {
	g := &guardedMember{ended: make(chan error, 10)}
	g.leaderGuard.leaderless, g.election = g.get, time.Second
	g.lose()
	return g
}

func needsLeader(ctx context.Context) context.Context {
	return metadata.NewIncomingContext(ctx, metadata.Pairs(rpctypes.MetadataRequireLeaderKey, rpctypes.MetadataHasLeader))
}

func (g *guardedMember) open(ctx context.Context) {
	go func() {
		g.ended <- g.stream(nil, bareStream{ctx: ctx}, nil, func(_ any, s grpc.ServerStream) error {
			<-s.Context().Done()
			return s.Context().Err()
		})
	}()
}

func TestClientsThatNeedALeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewWithT(t)
		g, needs := newGuarded(), needsLeader(t.Context())
		g.elect()
		g.open(needs)
		time.Sleep(time.Minute)
		w.Expect(g.ended).To(BeEmpty())

		// Leaders that are found again in time do no harm, however many are lost.
		for range 10 {
			g.lose()
			time.Sleep(2500 * time.Millisecond)
			g.elect()
			time.Sleep(time.Millisecond)
		}
		w.Expect(g.ended).To(BeEmpty())
		g.lose()
		time.Sleep(4500 * time.Millisecond)
		w.Expect(<-g.ended).To(MatchError(rpctypes.ErrGRPCNoLeader))

		// Nobody looks after streams that are gone, nor after those that do not care.
		time.Sleep(2 * time.Second)
		ctx, cancel := context.WithCancel(t.Context())
		g.open(ctx)
		time.Sleep(time.Minute)
		w.Expect(g.ended).To(BeEmpty())
		cancel()
		w.Expect(<-g.ended).To(MatchError(context.Canceled))
	})
}

func TestOneGoroutineGuardsAllStreamsAndStartsAgainForLaterOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, g, looks := NewWithT(t), newGuarded(), new(atomic.Int64)
		g.leaderless = func() (time.Time, <-chan struct{}) {
			looks.Add(1)
			return g.get()
		}
		for range 2 {
			g.lose()
			looks.Store(0)
			for range 5 {
				g.open(needsLeader(t.Context()))
			}
			time.Sleep(electionsWithoutLeader*g.election + time.Millisecond)
			w.Expect(g.ended).To(HaveLen(5))
			w.Expect(looks.Load()).To(BeEquivalentTo(electionsWithoutLeader))
			for range 5 {
				w.Expect(<-g.ended).To(MatchError(rpctypes.ErrGRPCNoLeader))
			}
			time.Sleep(2 * g.election)
		}

		var ctx context.Context
		w.Expect(g.stream(nil, bareStream{ctx: needsLeader(t.Context())}, nil, func(_ any, s grpc.ServerStream) error {
			ctx = s.Context()
			return errBroken
		})).To(MatchError(errBroken), "a stream that ends by itself keeps its error")
		w.Expect(ctx.Err()).To(HaveOccurred())
		time.Sleep(2 * g.election)
	})
}
