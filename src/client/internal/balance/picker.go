package balance

import (
	"math/rand/v2"
	"sync/atomic"

	"google.golang.org/grpc/balancer"
)

// candidate is a connected member. Its done callback is allocated once rather than per request.
type candidate struct {
	conn     balancer.SubConn
	failures *failureTracker
	done     func(balancer.DoneInfo)
	info     *memberInfo
}

// picker chooses the member for a request. It is safe for concurrent use.
type picker struct {
	healthy, unhealthy []candidate
	next               atomic.Uint32
}

// start begins the round at a random member, so that clients do not all begin with the same.
func (p *picker) start() { p.next.Store(rand.Uint32()) }

// Pick implements balancer.Picker.
func (p *picker) Pick(info balancer.PickInfo) (balancer.PickResult, error) {
	rank := p.healthy
	if len(rank) == 0 {
		rank = p.unhealthy
	}
	if len(rank) == 0 {
		return balancer.PickResult{}, balancer.ErrNoSubConnAvailable
	}
	first := p.next.Add(1)
	chosen := rank[first%uint32(len(rank))]
	if chosen.failures.shouldAvoid() {
		for i := range uint32(len(rank)) {
			if c := rank[(first+i)%uint32(len(rank))]; !c.failures.shouldAvoid() {
				chosen = c
				break
			}
		}
	}
	chosen.info.recordPick(info.Ctx)
	return balancer.PickResult{SubConn: chosen.conn, Done: chosen.done}, nil
}

// errPicker is the picker while no member is connected. Requests wait for the next picker, and fail with err if their
// context is done first.
type errPicker struct{ err error }

func (f errPicker) Pick(balancer.PickInfo) (balancer.PickResult, error) {
	return balancer.PickResult{}, f.err
}
