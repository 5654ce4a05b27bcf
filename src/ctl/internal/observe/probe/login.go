package probe

import (
	"context"
	"errors"
	"slices"
	"time"

	"google.golang.org/grpc/metadata"

	"quoin.dev/api/rpctypes"
	"quoin.dev/client"
	"quoin.dev/pkg/sleep"
)

// loginBackoff is the pause after a rejected password. Each attempt costs the member a password hash and a log line.
const loginBackoff = 10 * time.Second

// electionAllowance is two default election timeouts, within which a cluster with a quorum elects a leader.
const electionAllowance = 2 * time.Second

// authState holds one token for all members, because learners issue no tokens and password checks are slow.
type authState struct {
	name, password string
	token          string // "" if auth is disabled
	valid          bool   // no member has refused the token since the login
	rejection      probeResult
	rejectedAt     time.Time
}

// check invalidates the token if a new one may fix err.
func (a *authState) check(err error) {
	switch rpctypes.Error(err) {
	case rpctypes.ErrInvalidAuthToken, rpctypes.ErrAuthOldRevision, rpctypes.ErrUserEmpty:
		a.valid = false
	}
}

// requestContext returns a context that carries the token.
func (p *Prober) requestContext(timeout time.Duration) (context.Context, context.CancelFunc) {
	ctx := p.cfg.Context
	if p.auth.token != "" {
		ctx = metadata.AppendToOutgoingContext(ctx, rpctypes.TokenFieldNameGRPC, p.auth.token)
	}
	return context.WithTimeout(ctx, timeout)
}

// login fetches a token. If no endpoint issues one, it returns the error of each endpoint that it tried. A member without a leader
// refuses at once, so the first round allows some time for an election.
func (p *Prober) login() (refusals []probeResult) {
	leaderless := func(r probeResult) bool { return errors.Is(r.err, rpctypes.ErrNoLeader) }
	for deadline := time.Now().Add(min(p.timeout, electionAllowance)); ; {
		if refusals = p.tryLogin(); p.warm || !slices.ContainsFunc(refusals, leaderless) || time.Now().After(deadline) {
			return refusals
		}
		_ = sleep.For(p.cfg.Context, hedgeDelay)
	}
}

func (p *Prober) tryLogin() (refusals []probeResult) {
	if time.Since(p.auth.rejectedAt) < loginBackoff {
		return []probeResult{p.auth.rejection}
	}
	var responsive, others []*target
	for _, endpoint := range p.endpoints() {
		if t := p.target(endpoint); t.last.responded() {
			responsive = append(responsive, t)
		} else {
			others = append(others, t)
		}
	}
	anonymous := false
	for _, t := range append(responsive, others...) {
		token, err := p.authenticate(t)
		if rpctypes.Error(err) == rpctypes.ErrAuthNotEnabled && p.isExcluded(t) {
			anonymous = true // a member that lost its data has also lost the users, so ask the others first
			continue
		}
		if err == nil || rpctypes.Error(err) == rpctypes.ErrAuthNotEnabled {
			p.auth.token, p.auth.valid = token, true
			return nil
		}
		refusal := probeResult{endpoint: t.endpoint, err: err, login: true}
		refusals = append(refusals, refusal)
		if isRejection(err) {
			p.auth.rejection, p.auth.rejectedAt = refusal, time.Now()
			return refusals // all members have the same users
		}
		p.disconnect(t)
	}
	if anonymous {
		p.auth.token, p.auth.valid = "", true
		return nil
	}
	return refusals
}

// isExcluded reports whether the member at a connected endpoint is rejoining or has diverged.
func (p *Prober) isExcluded(t *target) bool {
	ctx, cancel := context.WithTimeout(p.cfg.Context, p.timeout)
	defer cancel()
	status, err := t.client.Status(ctx, "")
	return err == nil && probeResult{status: status}.excluded()
}

func (p *Prober) authenticate(t *target) (string, error) {
	c, err := p.connect(t)
	if err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(p.cfg.Context, p.timeout)
	defer cancel()
	resp, err := c.Authenticate(client.WithRequireLeader(ctx), p.auth.name, p.auth.password)
	return resp.GetToken(), failureCause(c, err)
}
