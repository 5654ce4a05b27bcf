package member

import (
	"context"
	"net"
	"net/http/httptrace"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/pkg/sleep"
	"quoin.dev/server/config"
	"quoin.dev/server/internal/consensus/peer"
	"quoin.dev/storage/state/auth"
	"quoin.dev/storage/state/lease"
)

func renewThrough(t *testing.T, m *Member) {
	t.Helper()
	granted, err := m.LeaseGrant(soonCtx(t), auth.Identity{}, &pb.LeaseGrantRequest{TTL: 100})
	noError(t, err)
	NewWithT(t).Expect(m.Leases.Renew(soonCtx(t), lease.ID(granted.ID))).To(BeEquivalentTo(100))
}

func TestDistantMembers(t *testing.T) {
	const roundTrip = 1100 * time.Millisecond
	for name, test := range map[string]func(t *testing.T, leader, follower *Member){
		"renew leases": func(t *testing.T, _, follower *Member) { renewThrough(t, follower) },
		"ignore a false removal notice": func(t *testing.T, leader, follower *Member) {
			follower.Links.ReportRemoved(leader.ID)
			NewWithT(t).Consistently(follower.Links.Leaving(), 10*roundTrip, roundTrip).ShouldNot(BeClosed())
		},
		"hand over leadership": func(t *testing.T, leader, _ *Member) {
			leader.Leadership.HandOver(t.Context(), leader.ID)
			NewWithT(t).Expect(leader.Node.Leader()).NotTo(BeElementOf(uint64(0), leader.ID))
		},
	} {
		runSimulated(t, name, func(t *testing.T) {
			c := newTrio(t, func(cfg *config.Config) {
				cfg.Raft.HeartbeatInterval, cfg.Raft.ElectionTimeout = roundTrip, 10*roundTrip
			})
			c.start(t, 0, 1, 2)
			leader, follower := c.leaderAndFollower(t)
			c.network.Delay(roundTrip / 2)
			test(t, leader, follower)
		})
	}
}

// slowDNS reports a lookup before each dial, as a net.Dialer does.
type slowDNS struct {
	peer.Dialer
	takes func(address string) time.Duration
}

func (d slowDNS) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	trace := httptrace.ContextClientTrace(ctx)
	if trace != nil {
		trace.DNSStart(httptrace.DNSStartInfo{})
	}
	if err := sleep.For(ctx, d.takes(address)); err != nil {
		return nil, err
	}
	if trace != nil {
		trace.DNSDone(httptrace.DNSDoneInfo{})
	}
	return d.Dialer.DialContext(ctx, network, address)
}

func startWithDNS(t *testing.T, takes func(address string) time.Duration) *trio {
	c := newTrio(t, nil)
	for i, cfg := range c.cfgs {
		o := withDefaults(t, Options{Config: cfg})
		o.Dialer = slowDNS{o.Dialer, takes}
		m, err := Start(o)
		noError(t, err)
		t.Cleanup(m.Stop)
		c.attach(i, m)
	}
	for _, m := range c.members {
		NewWithT(t).Eventually(m.Ready(), soon).Should(BeClosed())
	}
	return c
}

func TestClusterStartsAndRenewsWithSlowDNS(t *testing.T) {
	simulate(t, func(t *testing.T) {
		_, follower := startWithDNS(t, func(string) time.Duration { return 2500 * time.Millisecond }).leaderAndFollower(t)
		renewThrough(t, follower)
	})
}

func TestRenewalPassesOverAURLThatHangsInDNS(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const hangs = "127.0.0.1:1" // sorts first
		c := startWithDNS(t, func(address string) time.Duration { return map[string]time.Duration{hangs: time.Hour}[address] })
		leader, follower := c.leaderAndFollower(t)
		_, err := follower.Reconfig.Update(soonCtx(t), leader.ID, []string{"http://" + hangs, c.ports[c.indexOf(leader)].url})
		noError(t, err)
		renewThrough(t, follower)
	})
}
