package agent

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/client"
)

// A Member reads from the cluster that is backed up.
//
// It talks to one member and never resumes a stream. After any interruption, the caller has to find out again whether the cluster
// still has the same history.

const (
	requestTimeout = 10 * time.Second
	// followerWait is how long connectMember waits for a follower once the leader has answered.
	followerWait = 300 * time.Millisecond
)

// errRefused means that the cluster does not accept the credentials, or that they lack the role root.
var errRefused = errors.New("backups need a user with the root role: check --user and QUOIN_BACKUP_PASSWORD, or --cert")

// errNoWrites means that the member did not complete a write, as when its disk is stalled.
var errNoWrites = errors.New("check the member with `quoinctl status`")

// A Member is a connection to one member. It is safe for concurrent use.
type Member struct {
	Endpoint string
	client   *client.Client
	cluster  uint64 // the ID in its first response
}

// rank says how suitable a member is. Higher is better.
type rank int

const (
	stalled rank = iota + 1 // it can deliver increments, but no full copy
	leader
	memberFollower
)

type attempt struct {
	member *Member
	rank   rank
	err    error
}

// connectMember connects to one of the endpoints that has a quorum. It prefers a follower, to spare the leader the work, and takes
// a member whose disk is stalled only if there is no other.
func connectMember(ctx context.Context, cfg client.Config) (*Member, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	attempts := make(chan attempt)
	for _, endpoint := range cfg.Endpoints {
		go func() { attempts <- try(ctx, cfg, endpoint) }()
	}
	var chosen attempt
	var reasons []string
	var refused error
	for range cfg.Endpoints {
		switch a := <-attempts; {
		case errors.Is(a.err, errRefused):
			refused = a.err
		case a.err != nil:
			reasons = append(reasons, a.err.Error())
		case a.rank <= chosen.rank:
			a.member.Close()
		default:
			if chosen.member != nil {
				chosen.member.Close()
			}
			if chosen = a; a.rank == memberFollower {
				cancel()
			} else if a.rank == leader {
				time.AfterFunc(followerWait, cancel)
			}
		}
	}
	switch {
	case chosen.member != nil:
		return chosen.member, nil
	case refused != nil:
		return nil, refused
	}
	return nil, fmt.Errorf("no member with a quorum responds (%s): check --endpoints and `quoinctl status`", strings.Join(reasons, "; "))
}

func try(ctx context.Context, cfg client.Config, endpoint string) attempt {
	// ctx may interrupt the login, but must not end the client.
	lifetime, abort := context.WithCancel(context.Background())
	detach := context.AfterFunc(ctx, abort)
	cfg.Endpoints, cfg.Context, cfg.DialTimeout = []string{endpoint}, lifetime, requestTimeout
	c, err := client.New(cfg)
	detach()
	m := &Member{Endpoint: endpoint, client: c}
	if err != nil {
		return attempt{err: m.explain(ctx, "connect", err)}
	}
	status, err := m.Status(ctx)
	if err != nil {
		m.Close()
		return attempt{err: err}
	}
	m.cluster = status.Cluster
	if _, err := m.alarms(ctx); err != nil {
		return attempt{member: m, rank: stalled}
	} else if status.leader {
		return attempt{member: m, rank: leader}
	}
	return attempt{member: m, rank: memberFollower}
}

// checkCluster notices when a proxy has moved to another cluster.
func (m *Member) checkCluster(h *pb.ResponseHeader) error {
	if id := h.GetClusterId(); id != 0 && m.cluster != 0 && id != m.cluster {
		return fmt.Errorf("%w: its ID has changed from %x to %x", errLostEnd, m.cluster, id)
	}
	return nil
}

// Close closes the connection.
func (m *Member) Close() { _ = m.client.Close() }

// explain adds the member and the operation to the error of a request.
func (m *Member) explain(ctx context.Context, operation string, err error) error {
	err = fmt.Errorf("%s: %s: %w", m.Endpoint, operation, client.ContextError(ctx, err))
	for _, refusal := range []error{rpctypes.ErrPermissionDenied, rpctypes.ErrAuthFailed, rpctypes.ErrUserEmpty, rpctypes.ErrUserNotFound} {
		if strings.Contains(err.Error(), refusal.Error()) { // a watch gives its reason only as text
			return fmt.Errorf("%w; %w", err, errRefused)
		}
	}
	return err
}
