// Package admin sends administrative requests to individual members, and gives up early on those that are down.
package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"quoin.dev/api/rpctypes"
	"quoin.dev/client"
	"quoin.dev/ctl/internal/observe/diagnosis"
	"quoin.dev/ctl/internal/observe/probe"
)

// maxRequestTimeout bounds quick requests. Operators raise --command-timeout for defragmentation, which must not slow down the rest.
const maxRequestTimeout = 15 * time.Second

// ErrNoQuorum means that members respond, but none of them can serve a linearizable request.
var ErrNoQuorum = errors.New("the cluster has no quorum")

// Cluster holds the connections to the members. Settings, Top, Profile and Page may be called concurrently, the other methods not.
type Cluster struct {
	cfg     client.Config
	timeout time.Duration
	prober  *probe.Prober
	latest  Members // of the last survey; requests for any member go to these

	mu      sync.Mutex                // guards clients; not held while connecting
	clients map[string]*client.Client // by endpoint
}

// New returns a Cluster that connects on demand. Quick requests end after timeout, and all of them when cfg.Context is done.
func New(cfg client.Config, timeout time.Duration) *Cluster {
	timeout = min(timeout, maxRequestTimeout)
	return &Cluster{cfg: cfg, timeout: timeout, prober: probe.New(cfg, timeout), clients: map[string]*client.Client{}}
}

// MayQuery reports whether the login may be sent to one of a member's client URLs.
func (c *Cluster) MayQuery(urls []string) bool { return len(probe.SafeForLogin(c.cfg, urls)) > 0 }

// Close closes the connections.
func (c *Cluster) Close() {
	c.prober.Close()
	for _, cl := range c.clients {
		cl.Close()
	}
}

// Endpoints returns the configured endpoints.
func (c *Cluster) Endpoints() []string { return c.cfg.Endpoints }

// Facts returns what `status` judges. It needs no quorum.
func (c *Cluster) Facts() (diagnosis.Facts, error) {
	f, err := c.prober.Facts()
	c.latest = wrap(f.Members)
	return f, err
}

func wrap(probed []diagnosis.Member) Members {
	members := make(Members, len(probed))
	for i, m := range probed {
		members[i] = Member{m}
	}
	return members
}

// Survey returns the cluster ID and the members. The list is linearizable, so it includes every change that has been acknowledged.
func (c *Cluster) Survey(ctx context.Context) (clusterID uint64, members Members, err error) {
	probed, err := c.prober.Members()
	if err != nil {
		return 0, nil, err
	}
	c.latest = wrap(probed)
	var list *client.MemberListResponse
	for _, m := range c.latest.LeaderFirst() {
		if list, err = call(ctx, c, m, c.timeout, func(ctx context.Context, cl *client.Client) (*client.MemberListResponse, error) {
			return cl.MemberList(ctx)
		}); err == nil {
			break
		}
	}
	if list == nil {
		return 0, nil, c.noQuorum(err)
	}
	members = c.latest.Where(func(m Member) bool {
		return slices.ContainsFunc(list.Members, func(listed *client.Member) bool { return listed.ID == m.ID() })
	})
	for _, listed := range list.Members {
		if i := slices.IndexFunc(members, func(m Member) bool { return m.ID() == listed.ID }); i >= 0 {
			members[i].Listed = listed
		} else {
			members = append(members, Member{diagnosis.Member{Listed: listed, Trouble: "not started yet"}})
		}
	}
	c.latest = members
	return list.Header.GetClusterId(), members, nil
}

// noQuorum explains why no member served a linearizable request. cause is nil if none was worth asking.
func (c *Cluster) noQuorum(cause error) error {
	voters := c.latest.Voters()
	silent := voters.Where(func(m Member) bool { return m.Status == nil })
	switch stalled := c.stalledQuorum(); {
	case len(voters)-len(silent) < Quorum(len(voters)):
		return fmt.Errorf("%w: %d of %d voting members do not respond (%s)", ErrNoQuorum, len(silent), len(voters), silent.Names())
	case stalled != nil:
		return stalled
	case cause != nil:
		return fmt.Errorf("failed to list the members: %w", cause)
	}
	return fmt.Errorf("%w: no member has a leader", ErrNoQuorum)
}

// stalledQuorum returns an error if some voting members are stalled, and too few others are up.
func (c *Cluster) stalledQuorum() error {
	voters := c.latest.Voters()
	stalled := voters.Where(func(m Member) bool { return m.Stalled() })
	if len(stalled) == 0 || len(voters.Where(Member.Up)) >= Quorum(len(voters)) {
		return nil
	}
	return fmt.Errorf("%w: it needs a member whose disk is stalled (%s)", ErrNoQuorum, stalled.Names())
}

// call sends a request to one member. A timeout of 0 waits for as long as the member stays connected.
func call[T any](ctx context.Context, c *Cluster, m Member, timeout time.Duration,
	request func(context.Context, *client.Client) (T, error),
) (response T, err error) {
	cl, err := c.connect(ctx, m)
	if err != nil {
		return response, err
	}
	if timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, timeout)
		defer cancel()
	}
	err = WhileReachable(ctx, cl, c.cfg.DialTimeout, func(ctx context.Context) (err error) {
		response, err = request(ctx, cl)
		return client.ContextError(ctx, err)
	})
	return response, err
}

// With lends the connection to m to work, and cancels work if m becomes unreachable. work sets its own timeouts.
func (c *Cluster) With(ctx context.Context, m Member, work func(context.Context, *client.Client) error) error {
	cl, err := c.connect(ctx, m)
	if err != nil {
		return err
	}
	return WhileReachable(ctx, cl, c.cfg.DialTimeout, func(ctx context.Context) error { return work(ctx, cl) })
}

// callVoter sends a request to the leader of the last survey, or else to another voting member. It avoids the member with the ID except.
func callVoter[T any](ctx context.Context, c *Cluster, except uint64, timeout time.Duration,
	request func(context.Context, *client.Client) (T, error),
) (response T, err error) {
	voters := c.latest.LeaderFirst().Where(func(m Member) bool { return m.ID() != except })
	if len(voters) == 0 {
		return response, c.noQuorum(nil)
	}
	return call(ctx, c, voters[0], timeout, request)
}

func (c *Cluster) connect(ctx context.Context, m Member) (*client.Client, error) {
	c.mu.Lock()
	cl := c.clients[m.Endpoint]
	c.mu.Unlock()
	if cl != nil {
		return cl, nil
	}
	cfg := c.cfg
	cfg.Endpoints = []string{m.Endpoint}
	if m.Learner() && cfg.Username != "" { // a learner issues no tokens, but accepts those of the others
		login, err := callVoter(ctx, c, m.ID(), c.timeout, func(ctx context.Context, cl *client.Client) (*client.AuthenticateResponse, error) {
			return cl.Authenticate(ctx, cfg.Username, cfg.Password)
		})
		if err != nil && !errors.Is(err, rpctypes.ErrAuthNotEnabled) {
			return nil, err
		}
		cfg.Username, cfg.Password, cfg.Token = "", "", login.GetToken()
	}
	cl, err := client.New(cfg)
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if first := c.clients[m.Endpoint]; first != nil {
		go cl.Close()
		return first, nil
	}
	c.clients[m.Endpoint] = cl
	return cl, nil
}
