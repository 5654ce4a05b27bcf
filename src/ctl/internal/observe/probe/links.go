package probe

import (
	"context"
	"slices"
	"sync"
	"time"

	"quoin.dev/client"
	"quoin.dev/ctl/internal/observe/diagnosis"
	"quoin.dev/pkg/sleep"
)

// A member that has just restarted may respond before its peers have dialed it again. How long such a link has been down
// does not tell whether it will come up. So a first round watches it for linkWait, in which a member dials ten times.
// Likewise, a member that was paused takes its peers for stalled until it hears from them.
const (
	linkWait = time.Second
	linkPoll = 100 * time.Millisecond
)

// awaitLinks gives the links between members that have a leader time to come up, and updates them in f.
func (p *Prober) awaitLinks(f *diagnosis.Facts) {
	if p.warm {
		return // the next round follows soon
	}
	hasLeader := map[uint64]bool{}
	for _, m := range f.Members {
		hasLeader[m.Listed.GetID()] = m.Status.GetLeader() != 0
	}
	pending := func(l diagnosis.Link) bool { return l.Stalled || !l.Connected && hasLeader[l.Peer] }
	ctx, cancel := p.requestContext(min(p.timeout, linkWait))
	defer cancel()
	var polling sync.WaitGroup
	for _, m := range f.Members {
		if !hasLeader[m.Listed.GetID()] {
			continue
		}
		if c, err := p.connect(p.target(m.Endpoint)); err == nil {
			polling.Go(func() { pollLinks(ctx, c, m, pending) })
		}
	}
	polling.Wait()
}

// pollLinks updates m.Network until no link is pending, or ctx ends.
func pollLinks(ctx context.Context, c *client.Client, m diagnosis.Member, pending func(diagnosis.Link) bool) {
	for slices.ContainsFunc(m.Network.Links, pending) {
		if sleep.For(ctx, linkPoll) != nil {
			return
		}
		_, report, err := statusWithDetails(ctx, c)
		if err == nil && report.member == m.Listed.GetID() { // behind a load balancer, another member may respond
			m.Network.Links = report.links
		}
	}
}

// probeEtcdLinks reads the peer connections of an etcd member from its metrics, if they may show that a silent member is up.
func (p *Prober) probeEtcdLinks(f *diagnosis.Facts) {
	if !slices.ContainsFunc(f.Members, func(m diagnosis.Member) bool { return m.Status == nil }) {
		return
	}
	for _, m := range f.Members {
		if m.Software.Implementation != "etcd" {
			continue
		}
		samples, _ := p.fetchMetrics(m.Endpoint, min(p.timeout, linkWait), serverID, knownPeers, activePeers)
		if report := linksFromMetrics(samples); report.member == m.Listed.GetID() {
			m.Network.Links = slices.DeleteFunc(report.links, func(l diagnosis.Link) bool { return !l.Connected })
			return
		}
	}
}
