package reconfig

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"quoin.dev/pkg/vfs"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/base/health"
	"quoin.dev/server/internal/consensus/leadership"
	"quoin.dev/server/internal/consensus/peerhttp"
	"quoin.dev/storage/layout"
	"quoin.dev/storage/state/membership"
)

// This file decides whether a member that has not joined a quorum may tell its supervisor that it has started.
//
// A supervisor waits for that report before it turns to the next member. After an outage the first members must report early, or the
// rest are never started. In a rolling restart a member that cannot rejoin must not, or the rest are taken down too. So a member
// reports early only if the voters that may be running, including itself, are fewer than a quorum.
//
// A silent peer is either off or behind a firewall, and no probe can tell which. It counts as off, unless this member has just left
// a working quorum.
//
// A member can join through the connections that it dials itself, but two such members cannot reach each other. So in a rolling
// restart it also waits until a peer has connected to it.

// restartWindow is how soon after leaving a quorum a start counts as part of a rolling restart. It allows for a reboot.
const restartWindow = 10 * time.Minute

// ReadinessChecker finds out whether this member has joined its cluster, and which peers are running. The exported fields are
// its dependencies.
type ReadinessChecker struct {
	Config   *config.Config
	FS       vfs.FS
	Topology leadership.Topology
	Peers    peerhttp.Client
	Health   *health.State
	Tracker  *leadership.Tracker
	Started  time.Time
	// Ready is closed once the member has joined a quorum and published its client URLs, and Leaving when it learns of its removal.
	Ready, Leaving <-chan struct{}
	// CatchingUp reports whether this member has lost its data and is getting it from the leader.
	CatchingUp func() bool
	// Rejoining reports whether a peer has lost its data, so that it is of no use for an election.
	Rejoining func(id uint64) bool
	// LastFailure returns why a peer is not connected.
	LastFailure func(id uint64) (time.Time, error)

	contacted  sync.Map    // the IDs of the members that have sent a request
	supervised atomic.Bool // Supervise was called
}

// Observe wraps the handler of the peer port. A peer that sends requests is running, even if this member cannot reach it.
func (c *ReadinessChecker) Observe(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if id, err := membership.ParseID(r.Header.Get("X-Server-From")); err == nil {
			if _, seen := c.contacted.Load(id); !seen && c.Topology.PeerURLs(id) != nil {
				c.contacted.Store(id, true)
			}
		}
		next.ServeHTTP(w, r)
	})
}

// Left records that the member has stopped while it was part of a quorum. Without the record, silent peers merely count as off, so
// errors are ignored.
func (c *ReadinessChecker) Left() {
	_ = layout.LeftQuorum.Write(c.FS, c.Config.MemberDir(), []byte(time.Now().UTC().Format(time.RFC3339)))
}

// Joined deletes the record of Left. One that remains expires.
func (c *ReadinessChecker) Joined() { _ = layout.LeftQuorum.Remove(c.FS, c.Config.MemberDir()) }

func (c *ReadinessChecker) justLeft() bool {
	text, _ := layout.LeftQuorum.Read(c.FS, c.Config.MemberDir())
	left, err := time.Parse(time.RFC3339, string(text))
	return err == nil && c.Started.Sub(left).Abs() < restartWindow
}

// Reached reports whether a peer has sent a request since the start.
func (c *ReadinessChecker) Reached() bool {
	return slices.ContainsFunc(c.Topology.Others(), func(id uint64) bool {
		_, contacted := c.contacted.Load(id)
		return contacted
	})
}

// AwaitsContact reports whether this is a rolling restart, and the connections to the peers work only outbound.
func (c *ReadinessChecker) AwaitsContact() bool {
	connected := func(id uint64) bool { return !c.Topology.ActiveSince(id).IsZero() }
	return !c.Reached() && slices.ContainsFunc(c.Topology.Others(), connected) && c.justLeft()
}

// TooFewRun probes the other voters, and reports whether too few of them run for a quorum. The reason describes each of them.
func (c *ReadinessChecker) TooFewRun(ctx context.Context) (tooFew bool, reason string) {
	var (
		mu       sync.Mutex // guards down and findings
		down     int
		findings []string
		probing  sync.WaitGroup
	)
	voters := slices.DeleteFunc(slices.Clone(c.Topology.Members()), func(m membership.Member) bool { return m.IsLearner })
	for _, peer := range voters {
		if peer.ID == c.Topology.ID {
			continue
		}
		probing.Go(func() {
			isDown, finding := c.probe(ctx, peer)
			mu.Lock()
			defer mu.Unlock()
			if isDown {
				down++
			}
			findings = append(findings, strings.Join(peer.PeerURLs, ",")+" "+finding)
		})
	}
	probing.Wait()
	slices.Sort(findings)
	if down > 0 && len(voters)-down <= len(voters)/2 {
		return true, "too few members run for a quorum; start the others: " + strings.Join(findings, "; ")
	}
	return false, "waiting to join the cluster: " + strings.Join(findings, "; ")
}

func (c *ReadinessChecker) probe(ctx context.Context, peer membership.Member) (down bool, finding string) {
	if c.Rejoining(peer.ID) {
		return true, "has lost its data"
	}
	if !c.Topology.ActiveSince(peer.ID).IsZero() {
		return false, "is connected"
	}
	timeout := c.Config.PeerDialTimeout()
	presence := c.Peers.Presence(ctx, peer.PeerURLs, timeout)
	_, contacted := c.contacted.Load(peer.ID)
	switch {
	case presence >= peerhttp.Closed, contacted, c.Peers.Presence(ctx, c.exclusiveClientURLs(peer), timeout) == peerhttp.Responds:
		if _, err := c.LastFailure(peer.ID); err != nil {
			return false, fmt.Sprintf("is running but not connected (%v)", err)
		}
		return false, "is running but not connected"
	case presence == peerhttp.Refused && c.justLeft() && c.refusesItself(ctx):
		return false, "refuses connections, but so does this member's own peer URL (check firewalls and --listen-peer-urls)"
	case presence == peerhttp.Refused:
		return true, "refuses connections"
	case c.justLeft():
		return false, "does not respond, but the cluster had a quorum before this restart (check firewalls and DNS)"
	}
	return true, "does not respond"
}

// refusesItself reports whether connections to this member's own peer URLs are refused, although it listens. A refusal then does not
// show that a peer is stopped: a firewall may reject everything.
func (c *ReadinessChecker) refusesItself(ctx context.Context) bool {
	own := c.Topology.PeerURLs(c.Topology.ID)
	return len(own) > 0 && c.Peers.Presence(ctx, own, c.Config.PeerDialTimeout()) == peerhttp.Refused
}

// exclusiveClientURLs omits the URLs that another member advertises too, such as localhost or a load balancer.
func (c *ReadinessChecker) exclusiveClientURLs(peer membership.Member) []string {
	return slices.DeleteFunc(slices.Clone(peer.ClientURLs), func(url string) bool {
		return slices.ContainsFunc(c.Topology.Members(), func(m membership.Member) bool {
			return m.ID != peer.ID && slices.Contains(m.ClientURLs, url)
		})
	})
}
