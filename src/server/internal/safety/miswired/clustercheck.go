package miswired

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"

	"quoin.dev/server/config"
	"quoin.dev/server/errs"
	"quoin.dev/server/internal/base"
	"quoin.dev/server/internal/base/health"
	"quoin.dev/server/internal/consensus/leadership"
	"quoin.dev/server/internal/consensus/peerhttp"
	"quoin.dev/storage/state/membership"
)

// This file detects peers that belong to a different cluster.
//
// Operators rebuild a cluster in place by restarting one member after another with an empty or restored directory and a new
// --initial-cluster-token. Until a majority is replaced, the new members find peers of the old cluster, and wait. That is safe,
// because members reject messages of other clusters. A wrong token or founder list looks the same, so a waiting member logs a warning
// and reports itself as not ready.

const (
	// queryTimeout bounds one round of queries. A peer that does not respond is ignored.
	queryTimeout = 2 * time.Second
	// queryInterval is the time between two rounds while there is no leader.
	queryInterval = time.Second
	// warningInterval is how often the warning is repeated.
	warningInterval = time.Minute
)

// ClusterChecker compares this member's cluster id with those of its peers. The exported fields are its dependencies.
type ClusterChecker struct {
	ID, ClusterID uint64
	Config        *config.Config
	Logger        *zap.Logger
	Topology      leadership.Topology
	Tracker       *leadership.Tracker
	Health        *health.State
	Peers         peerhttp.Client
}

// foreignPeer is a peer that responds with another cluster id.
type foreignPeer struct{ name, url, id string }

// CheckDirectory rejects the data directory of an established cluster if no peer of that cluster responds, and so many belong to
// another one that no quorum is possible. Either it is the wrong directory, or this member has yet to be replaced. It returns
// as soon as one peer confirms the cluster.
func (c *ClusterChecker) CheckDirectory() error {
	if !c.clusterHasServed() {
		return nil // just founded or restored, so it may have to wait for its peers
	}
	ctx, confirm := context.WithCancel(context.Background())
	defer confirm()
	others := c.queryPeers(ctx, queryTimeout, confirm) // not scaled: a peer that is down would delay the start
	confirmed, voters := ctx.Err() != nil, len(c.Topology.Voters())
	if confirmed || len(others) == 0 || voters-len(others) > voters/2 {
		return nil
	}
	return fmt.Errorf("member: the data directory %s belongs to cluster %s, but the member at %s belongs to cluster %s; "+
		"correct --data-dir, or start the peers with their data from this member's cluster",
		c.Config.DataDir, membership.FormatID(c.ClusterID), others[0].url, others[0].id)
}

// clusterHasServed reports whether any member has published client URLs, which requires a leader.
func (c *ClusterChecker) clusterHasServed() bool {
	return slices.ContainsFunc(c.Topology.Members(), func(one membership.Member) bool { return len(one.ClientURLs) > 0 })
}

// queryPeers asks the disconnected voters for their cluster ids. It returns the foreign ones, sorted by URL, and calls onOwn for each
// of the others as it responds.
func (c *ClusterChecker) queryPeers(ctx context.Context, timeout time.Duration, onOwn func()) (others []foreignPeer) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var (
		mu     sync.Mutex // guards others
		asking sync.WaitGroup
	)
	for _, one := range c.Topology.Members() {
		if one.ID == c.ID || one.IsLearner || !c.Topology.ActiveSince(one.ID).IsZero() {
			continue
		}
		asking.Go(func() {
			for _, url := range one.PeerURLs {
				roster, err := c.Peers.Members(ctx, url)
				if err != nil {
					continue
				}
				mu.Lock()
				defer mu.Unlock()
				if roster.ClusterID == c.ClusterID {
					onOwn()
				} else {
					others = append(others, foreignPeer{one.Name, url, membership.FormatID(roster.ClusterID)})
				}
				return
			}
		})
	}
	asking.Wait()
	slices.SortFunc(others, func(a, b foreignPeer) int { return strings.Compare(a.url, b.url) })
	return others
}

// Run reports foreign peers whenever there is no leader, until ctx ends.
func (c *ClusterChecker) Run(ctx context.Context) {
	poll := time.NewTicker(queryInterval)
	defer poll.Stop()
	var logged time.Time // when the warning was last logged
	for {
		var reason error
		since, elected := c.Tracker.Leaderless()
		if !since.IsZero() {
			reason = c.queryUntil(ctx, elected)
		}
		if ctx.Err() != nil {
			return
		}
		condition := health.OtherCluster
		if reason != nil && !c.clusterHasServed() {
			condition = health.Bootstrapping // clients of the other cluster would mistake its empty store for their data
		}
		changed := c.Health.Set(condition, reason, health.OtherCluster, health.Bootstrapping)
		if changed && reason == nil {
			c.Logger.Info("no longer waiting for peers that belong to another cluster")
		}
		if reason != nil && (changed || time.Since(logged) >= warningInterval) {
			logged = time.Now()
			c.Logger.Warn("no leader; waiting for peers that belong to another cluster",
				append([]zap.Field{zap.Error(reason)}, c.advice()...)...)
		}
		if reason == nil {
			elected = nil // an election is only urgent if it clears the reason
		}
		select {
		case <-poll.C:
		case <-elected:
		case <-ctx.Done():
			return
		}
	}
}

// queryUntil describes the foreign peers. It returns nil as soon as a leader is elected.
func (c *ClusterChecker) queryUntil(ctx context.Context, elected <-chan struct{}) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		select {
		case <-elected:
			cancel()
		case <-ctx.Done():
		}
	}()
	if others := c.queryPeers(ctx, base.ScaleTimeout(queryTimeout, c.Config.Raft.ElectionTimeout), func() {}); ctx.Err() == nil {
		return c.describe(others)
	}
	return nil
}

// advice tells the operator how to get back to one cluster.
func (c *ClusterChecker) advice() []zap.Field {
	if c.clusterHasServed() {
		return []zap.Field{
			zap.String("if-their-cluster-replaces-this-one", "move this member's data directory aside, "+
				"and start it with the peers' --initial-cluster and --initial-cluster-token"),
			zap.String("if-not", "start the peers with their data directories from this cluster"),
		}
	}
	return []zap.Field{
		zap.String("if-this-cluster-replaces-theirs", "bootstrap the peers again too, with this member's --initial-cluster and "+
			"--initial-cluster-token; the cluster serves requests once a majority is up"),
		zap.String("if-not", "stop this member and move its data directory aside; then start it with its data directory from the peers' "+
			"cluster. If it has none, start it with the peers' --initial-cluster and --initial-cluster-token, "+
			"or run `quoinctl member add` and start it with --initial-cluster-state=existing"),
	}
}

// describe returns an error that lists the foreign peers, or nil if there are none.
func (c *ClusterChecker) describe(others []foreignPeer) error {
	if len(others) == 0 {
		return nil
	}
	names := make([]string, len(others))
	for i, o := range others {
		names[i] = strings.TrimSpace(fmt.Sprintf("%s %s (cluster %s)", o.name, o.url, o.id))
	}
	return fmt.Errorf("%w: this member belongs to cluster %s, unlike %s",
		errs.ErrOtherCluster, membership.FormatID(c.ClusterID), strings.Join(names, ", "))
}
