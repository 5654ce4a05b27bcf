package reconfig

import (
	"context"
	"sync"
	"sync/atomic"

	"quoin.dev/server/internal/consensus/peerhttp"
	"quoin.dev/storage/state/auth"
)

// This file authorizes the promotions that a follower forwards to the leader.

// callerOf returns what a follower sends of its client's credentials.
func (c *Changer) callerOf(client auth.Credentials) peerhttp.Caller {
	switch {
	case !c.Access.Users.View().Enabled():
		return peerhttp.Caller{}
	case client.Token != "":
		return peerhttp.Caller{Token: client.Token}
	}
	return peerhttp.Caller{User: client.CommonName}
}

// AuthorizePromotion requires root for a promotion that arrives on the peer port. A request without credentials passes only while it
// may come from a member that sends none, and that has checked its client itself.
func (c *Changer) AuthorizePromotion(ctx context.Context, token, user string) error {
	if !c.Access.Users.View().Enabled() || token == "" && user == "" && c.voterOmitsCredentials(ctx) {
		return nil
	}
	who, err := c.Access.Identify(ctx, auth.Credentials{Token: token, CommonName: user})
	if err != nil {
		return err
	}
	return c.Access.Permit(ctx, who, (*auth.View).Root)
}

// voterOmitsCredentials asks the other voters. Learners forward no promotions.
func (c *Changer) voterOmitsCredentials(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, c.Config.PeerDialTimeout())
	defer cancel()
	var found atomic.Bool
	var asking sync.WaitGroup
	for _, id := range c.Topology.Voters() {
		if id == c.ID {
			continue
		}
		for _, url := range c.Topology.PeerURLs(id) {
			asking.Go(func() {
				if c.Peers.OmitsCredentials(ctx, url) {
					found.Store(true)
					cancel()
				}
			})
		}
	}
	asking.Wait()
	return found.Load()
}
