package client_test

import (
	"testing"
	"testing/synctest"
	"time"

	"quoin.dev/client"
	"quoin.dev/pkg/testkit"
)

// A member that was removed from its cluster may run on, cut off from the others: it tells of nothing more, and its connection
// is in order. Watches leave it when its endpoint is taken from the client.
func TestWatchLeavesARemovedEndpoint(t *testing.T) {
	removed, c, d, ch := watchOne(t, client.Config{})
	d.say(t, told(0, 8))
	expect(t, ch, 8)
	stays := start(t, &member{}, listen(t))
	c.SetEndpoints(removed.address, stays.address)
	settle(t, c, removed, stays)
	c.SetEndpoints(stays.address)
	d = stays.stream(t)
	accepts(t, d, 0, 9, 8)
	d.say(t, told(0, 9))
	expect(t, ch, 9)
	if removed.conns.cut(); len(stays.watches) != 0 {
		t.Error("the end of the old connection broke the new stream")
	}
}

// While the endpoints that are left cannot be reached, a watch stays where it is.
func TestWatchStaysWhileNoOtherEndpointIsReached(t *testing.T) {
	m, c, d, ch := watchOne(t, client.Config{})
	address := testkit.UnusedAddr(t)
	c.SetEndpoints(address)
	testkit.WaitFor(t, "the new endpoint is tried", func() bool { return c.Unreachable() != nil })
	d.say(t, told(0, 8))
	expect(t, ch, 8)
	late := start(t, &member{}, listenOn(t, address))
	accepts(t, late.stream(t), 0, 9, 8)
	if len(m.watches) != 0 {
		t.Error("the old member got another stream")
	}
}

func TestRenewalsLeaveARemovedEndpoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memoryNetwork{}
		removed, stays := start(t, &member{}, network.listen()), start(t, &member{}, network.listen())
		c := network.open(t, client.Config{DialTimeout: 30 * time.Second}, removed)
		responses := keepAlive(t, c, t.Context(), 1)
		d := next(t, "stream", removed.renewals)
		renews(t, d, 1, longTTL)
		next(t, "response", responses)
		c.SetEndpoints(stays.address)
		renews(t, next(t, "stream", stays.renewals), 1, longTTL)
		next(t, "response", responses)
		closed(t, "the stream to the removed endpoint", d.requests)
	})
}
