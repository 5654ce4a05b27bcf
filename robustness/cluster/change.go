package cluster

import (
	"context"
	"fmt"
	"slices"
	"time"

	"quoin.dev/client"

	"quoin.dev/quoin/internal/launch"
)

// queryTimeout bounds one round of status requests to the members.
const queryTimeout = 2 * time.Second

// Leader waits until a member reports being the leader, and returns it. If several do, it returns the one with the highest term.
func (c *Cluster) Leader(ctx context.Context) (*Member, error) {
	for {
		if leader := c.leader(ctx); leader != nil {
			return leader, nil
		}
		select {
		case <-ctx.Done():
			return nil, fmt.Errorf("no member reports being the leader: %w", ctx.Err())
		case <-time.After(launch.PollInterval):
		}
	}
}

// leader returns the current leader, or nil. It queries all members concurrently, so that an unresponsive one does not delay the others.
func (c *Cluster) leader(ctx context.Context) *Member {
	type result struct {
		member *Member
		term   uint64
	}
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	members := c.Members()
	results := make(chan result, len(members))
	for _, m := range members {
		go func() {
			r := result{}
			_ = c.withClient(func(cli *client.Client) error {
				status, err := cli.Status(ctx, m.ClientURL)
				if err == nil && status.Leader == status.Header.MemberId {
					r = result{m, status.RaftTerm}
				}
				return err
			}, m)
			results <- r
		}()
	}
	var best result
	for range members {
		if r := <-results; r.member != nil && r.term > best.term {
			best = r
		}
	}
	return best.member
}

// Add creates a member and adds it to the cluster, but does not start it. It retries the membership change until ctx is done.
func (c *Cluster) Add(ctx context.Context, p Program, learner bool) (*Member, error) {
	m, err := c.newMember(ctx, p)
	if err != nil {
		return nil, err
	}
	err = c.Register(ctx, m, learner)
	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil {
		c.former = append(c.former, m)
		return nil, err
	}
	c.members = append(c.members, m)
	return m, nil
}

// Register adds a stopped member to the member list, and sets its flags so that it joins at its next start. It retries until ctx is done.
func (c *Cluster) Register(ctx context.Context, m *Member, learner bool) error {
	var list []*client.Member
	err := c.retry(ctx, func(ctx context.Context, cli *client.Client) (err error) {
		list, err = add(ctx, cli, m.PeerURL, learner)
		return err
	})
	if err != nil {
		return fmt.Errorf("add %s: %w", m.Name, err)
	}
	m.startMu.Lock()
	defer m.startMu.Unlock()
	launch.Join(m.Member, list)
	return nil
}

// add adds the peer URL and returns the new member list. The list may already contain it if the response to an earlier attempt was lost.
func add(ctx context.Context, cli *client.Client, peerURL string, learner bool) ([]*client.Member, error) {
	list, err := cli.MemberList(ctx)
	if err != nil {
		return nil, err
	}
	if find(list.Members, peerURL) != nil {
		return list.Members, nil
	}
	change := cli.MemberAdd
	if learner {
		change = cli.MemberAddAsLearner
	}
	added, err := change(ctx, []string{peerURL})
	if err != nil {
		return nil, err
	}
	return added.Members, nil
}

// Promote promotes a learner to a voting member as soon as it has caught up. It retries until ctx is done.
func (c *Cluster) Promote(ctx context.Context, m *Member) error {
	err := c.retry(ctx, func(ctx context.Context, cli *client.Client) error {
		list, err := cli.MemberList(ctx)
		if err != nil {
			return err
		}
		entry := find(list.Members, m.PeerURL)
		switch {
		case entry == nil:
			return fmt.Errorf("%s is not in the member list", m.PeerURL)
		case !entry.IsLearner:
			return nil
		}
		_, err = cli.MemberPromote(ctx, entry.ID)
		return err
	})
	if err != nil {
		return fmt.Errorf("promote %s: %w", m.Name, err)
	}
	return nil
}

// Remove removes a member from the cluster. It does not stop the process, which should exit by itself. It retries until ctx is done.
func (c *Cluster) Remove(ctx context.Context, m *Member) error {
	err := c.retry(ctx, func(ctx context.Context, cli *client.Client) error {
		list, err := cli.MemberList(ctx)
		if err != nil {
			return err
		}
		entry := find(list.Members, m.PeerURL)
		if entry == nil {
			return nil
		}
		_, err = cli.MemberRemove(ctx, entry.ID)
		return err
	})
	if err != nil {
		return fmt.Errorf("remove %s: %w", m.Name, err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.members = slices.DeleteFunc(c.members, func(other *Member) bool { return other == m })
	c.former = append(c.former, m)
	return nil
}

// retry calls f with a client of the running members until f succeeds or ctx is done.
func (c *Cluster) retry(ctx context.Context, f func(context.Context, *client.Client) error) error {
	for {
		err := c.withClient(func(cli *client.Client) error {
			ctx, cancel := context.WithTimeout(ctx, changeTimeout)
			defer cancel()
			return f(ctx, cli)
		}, c.Members()...)
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w; last error: %w", ctx.Err(), err)
		case <-time.After(retryInterval):
		}
	}
}

// changeTimeout bounds one attempt at a membership change, and retryInterval is the delay before the next attempt.
const (
	changeTimeout = 10 * time.Second
	retryInterval = 200 * time.Millisecond
)

func find(members []*client.Member, peerURL string) *client.Member {
	for _, m := range members {
		if slices.Contains(m.PeerURLs, peerURL) {
			return m
		}
	}
	return nil
}
