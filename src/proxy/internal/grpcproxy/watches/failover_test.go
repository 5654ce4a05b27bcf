package watches

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/pkg/testkit"

	"quoin.dev/proxy/internal/kit"
)

// pair presents two independent members as one cluster. A write that the test makes at only one of them leaves the other behind.
type pair struct {
	members [2]*setup
	spread  atomic.Bool // new streams go round robin instead of to member 0
	paused  atomic.Bool // member 0 answers nothing
	opened  atomic.Uint64
}

func (p *pair) Watch(ctx context.Context, opts ...grpc.CallOption) (pb.Watch_WatchClient, error) {
	var member uint64
	if p.spread.Load() {
		member = p.opened.Add(1) % 2
	}
	stream, err := pb.NewWatchClient(p.members[member].member).Watch(ctx, opts...)
	return pairStream{stream, p, member}, err
}

type pairStream struct {
	pb.Watch_WatchClient
	pair   *pair
	member uint64
}

func (s pairStream) Recv() (*pb.WatchResponse, error) {
	r, err := s.Watch_WatchClient.Recv()
	if s.member == 0 && s.pair.paused.Load() {
		<-s.Context().Done()
		return nil, s.Context().Err()
	}
	if err == nil {
		r.Header.ClusterId, r.Header.MemberId = 1, s.member+1
	}
	return r, err
}

func TestFeedsLeaveAStalledMember(t *testing.T) {
	for name, paused := range map[string]bool{"partitioned": false, "paused": true} {
		t.Run(name, func(t *testing.T) {
			p := &pair{members: [2]*setup{newSetup(t, nil, nil), newSetup(t, nil, nil)}}
			times := defaultTiming
			times.round, times.check, times.silence = 20*time.Millisecond, 250*time.Millisecond, time.Hour
			server := newServer(Options{Watch: p, KV: p.members[1].kv}, times)
			t.Cleanup(server.Close)
			r := record(t, t.Context(), kit.Serve(t, func(g *grpc.Server) { pb.RegisterWatchServer(g, server) }))
			const feeds = 4
			for i := range feeds {
				r.watch(&pb.WatchCreateRequest{Key: []byte("a"), RangeEnd: fmt.Append(nil, "b", i)})
			}
			p.members[0].put("a", "1")
			want := []int64{p.members[1].put("a", "1")}
			r.reach(want[0])

			p.paused.Store(paused)
			p.spread.Store(true)
			want = append(want, p.members[1].put("a", "2"))
			for id := range int64(feeds) {
				r.until("event from the other member", func() bool { return len(r.events[id]) >= len(want) })
				if got := r.revisions(id); !slices.Equal(got, want) {
					t.Errorf("got events of revisions %v, want %v", got, want)
				}
			}
		})
	}
}

func TestTheRevisionProbeNeedsNoCredentials(t *testing.T) {
	s := newSetup(t, nil, nil)
	want := s.put("a", "")
	kit.EnableAuth(t, s.member, nil)
	testkit.WaitFor(t, "the probe returns the revision", func() bool { return s.server.probeRevision().GetRevision() == want })
}

func TestStallDetector(t *testing.T) {
	type rounds = []map[uint64]int64
	for name, c := range map[string]struct {
		rounds  rounds
		stalled bool // member 1, in the end
	}{
		"no writes":              {slices.Repeat(rounds{{1: 5, 2: 5}}, 5), false},
		"behind and stuck":       {slices.Repeat(rounds{{1: 5, 2: 6}}, stallRounds+1), true},
		"behind for a moment":    {slices.Repeat(rounds{{1: 5, 2: 6}}, stallRounds), false},
		"behind but advancing":   {rounds{{1: 1, 2: 9}, {1: 2}, {1: 3}, {1: 4}, {1: 5}}, false},
		"one probe gets ahead":   {rounds{{1: 5, 2: 6}, {1: 5}, {1: 5}, {1: 5}}, true},
		"restored from a backup": {append(rounds{{1: 100}}, slices.Repeat(rounds{{1: 5}}, headRounds)...), false},
	} {
		var d stallDetector
		for _, revisions := range c.rounds {
			d.observe(revisions)
		}
		if got := d.behind[1].rounds >= stallRounds; got != c.stalled {
			t.Errorf("%s: stalled is %v", name, got)
		}
	}
}
