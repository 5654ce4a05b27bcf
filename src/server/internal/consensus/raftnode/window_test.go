package raftnode

import (
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"

	"go.etcd.io/raft/v3/raftpb"
)

// The reference sums up all unfinished proposals of the same class at each tick.
func TestWindowsAgainstReference(t *testing.T) {
	const unit, life = smallProposalBytes / 2, 5
	data := make([]byte, 4*unit)
	for seed := range uint64(20) {
		r, w := rand.New(rand.NewPCG(seed, 0)), windows{limitBytes: 6 * unit, lifeTicks: life}
		var taken []takenProposal
		for ; w.ticks < 50; w.ticks++ {
			used := map[bool]int64{}
			for _, p := range taken {
				if r.IntN(4) == 0 {
					p.owner.(*client).done.Store(true)
				}
				if !p.owner.Gone() && w.ticks-p.tick <= life {
					used[p.bytes > smallProposalBytes] += p.bytes
				}
			}
			var pending, want []Proposal
			for range r.IntN(4) {
				bytes := (1 + r.Int64N(4)) * unit
				p, large := Proposal{Data: data[:bytes], Owner: new(client)}, bytes > smallProposalBytes
				pending = append(pending, p)
				if used[large] += bytes; used[large] <= w.limitBytes {
					want, taken = append(want, p), append(taken, takenProposal{p.Owner, bytes, w.ticks})
				}
			}
			fit, waiting := w.split(pending)
			same := slices.EqualFunc(fit, want, func(a, b Proposal) bool { return a.Owner == b.Owner })
			if !same || len(fit)+len(waiting) != len(pending) {
				t.Fatalf("seed %d, tick %d: %d of %d proposals fit, want %d", seed, w.ticks, len(fit), len(pending), len(want))
			}
			for _, p := range fit {
				w.add(p)
			}
		}
	}
}

func TestNewLeaderOpensTheWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFollower(t, withLimits(Limits{WindowBytes: 1}))
		for range 2 {
			s.submit(Proposal{Data: []byte("x"), Owner: new(client)})
		}
		s.expectSent("the window is full", "Prop entries=1")
		s.receive(raftpb.MsgHeartbeat, 2, 2, &raftpb.Message{})
		s.inCore(func(*core) {})
		s.expectSent("the first proposal may be lost", "HeartbeatResp", "Prop entries=1")
	})
}
