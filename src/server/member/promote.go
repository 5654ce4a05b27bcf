package member

import (
	"context"
	"sync"
	"sync/atomic"

	"quoin.dev/server/internal/consensus/peerhttp"
	"quoin.dev/storage/state/auth"
	"quoin.dev/storage/state/membership"
)

// PromoteMember makes a learner a voter and returns all members. It acts as root. Errors: errs.ErrLearnerNotReady, errs.ErrNotEnoughStarted,
// and those of package membership and of Propose.
func (m *Member) PromoteMember(ctx context.Context, id uint64) (members []membership.Member, err error) {
	return m.PromoteMemberFor(ctx, Credentials{CommonName: auth.Root}, id)
}

// PromoteMemberFor is PromoteMember for a client that the caller has authorized. A follower forwards the credentials, so the leader
// may also return the errors of Identify and Permit.
func (m *Member) PromoteMemberFor(ctx context.Context, c Credentials, id uint64) ([]membership.Member, error) {
	var caller peerhttp.Caller
	switch {
	case !m.Auth().Enabled():
	case c.Token != "":
		caller.Token = c.Token
	default:
		caller.User = c.CommonName
	}
	return m.reconfig.Promote(ctx, id, caller)
}

// authorizePromotion requires root for a promotion that arrives on the peer port. A request without credentials passes only while it
// may come from a member that sends none, and that has checked its client itself.
func (m *Member) authorizePromotion(ctx context.Context, token, user string) error {
	if !m.Auth().Enabled() || token == "" && user == "" && m.voterOmitsCredentials(ctx) {
		return nil
	}
	who, err := m.Identify(ctx, Credentials{Token: token, CommonName: user})
	if err != nil {
		return err
	}
	return m.Permit(ctx, who, (*auth.View).Root)
}

// voterOmitsCredentials asks the other voters. Learners forward no promotions.
func (m *Member) voterOmitsCredentials(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, m.cfg.PeerDialTimeout())
	defer cancel()
	var found atomic.Bool
	var asking sync.WaitGroup
	for _, id := range m.topology.Voters() {
		if id == m.id {
			continue
		}
		for _, url := range m.topology.PeerURLs(id) {
			asking.Go(func() {
				if m.peers.OmitsCredentials(ctx, url) {
					found.Store(true)
					cancel()
				}
			})
		}
	}
	asking.Wait()
	return found.Load()
}
