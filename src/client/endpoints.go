package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.uber.org/zap"

	"quoin.dev/client/internal/balance"
)

// Endpoints returns the endpoints in use.
func (c *Client) Endpoints() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return append([]string{}, c.endpoints...)
}

// SetEndpoints replaces the endpoints and keeps the connections to members that remain. It logs and skips invalid endpoints. If
// none is valid it keeps the old list, so a briefly empty discovery result does not disconnect the client.
func (c *Client) SetEndpoints(eps ...string) {
	if good := c.useEndpoints(eps); len(good) > 0 {
		c.mu.Lock()
		c.configured = good
		c.mu.Unlock()
	}
}

// useEndpoints switches to the valid endpoints in eps and returns them.
func (c *Client) useEndpoints(eps []string) []string {
	good := make([]string, 0, len(eps))
	list := make([]balance.Endpoint, 0, len(eps))
	for _, ep := range eps {
		e, err := c.parse(ep)
		if err != nil {
			c.lg.Warn("ignored an invalid endpoint", zap.Error(err))
			continue
		}
		good, list = append(good, strings.TrimSpace(ep)), append(list, e)
	}
	if len(good) == 0 {
		c.lg.Warn("no valid endpoint was given; keeping the previous endpoints", zap.Strings("given", eps))
		return nil
	}
	c.mu.Lock()
	c.endpoints = good
	resolver := c.resolver
	c.mu.Unlock()
	if resolver != nil {
		resolver.Set(list)
	}
	c.lg.Debug("updated the endpoints", zap.Strings("endpoints", good))
	return good
}

// Sync replaces the endpoints by the client URLs that the voting members advertise.
func (c *Client) Sync(ctx context.Context) error {
	eps, _, err := c.advertised(ctx)
	if err != nil {
		return err
	}
	c.useEndpoints(eps)
	return nil
}

// advertised returns the client URLs of the voting members, and the id of their cluster.
func (c *Client) advertised(ctx context.Context) (eps []string, cluster uint64, err error) {
	members, err := c.MemberList(ctx)
	if err != nil {
		return nil, 0, err
	}
	for _, m := range members.Members {
		if m.Name != "" && !m.IsLearner { // a member without a name has not started yet
			eps = append(eps, m.ClientURLs...)
		}
	}
	if len(eps) == 0 {
		return nil, 0, ErrNoAvailableEndpoints
	}
	return eps, members.Header.GetClusterId(), nil
}

// oldestMinor is the 3.x release that a cluster must have reached under Config.RejectOldCluster.
const oldestMinor = 4

// checkVersion queries all members concurrently. An unresponsive member may be too old, so it also causes an error.
func (c *Client) checkVersion(ctx context.Context) error {
	endpoints := c.Endpoints()
	answers := make(chan error, len(endpoints))
	for _, ep := range endpoints {
		go func() {
			status, err := c.Status(ctx, ep)
			if err == nil && tooOld(status.Version) {
				err = ErrOldCluster
			}
			answers <- err
		}()
	}
	var failed error
	for range endpoints {
		switch err := <-answers; err {
		case nil:
		case ErrOldCluster:
			return err
		default:
			failed = mergeErrors(failed, err)
		}
	}
	return failed
}

// mergeErrors returns later. If both errors are UnreachableErrors, the result lists the endpoints of both.
func mergeErrors(earlier, later error) error {
	var a, b *UnreachableError
	if errors.As(earlier, &a) && errors.As(later, &b) {
		return &UnreachableError{Err: b.Err, Endpoints: slices.Concat(a.Endpoints, b.Endpoints)}
	}
	return later
}

// tooOld reports whether a version such as "3.7.3" is below the oldest supported one, or cannot be parsed.
func tooOld(text string) bool {
	var major, minor int
	if n, _ := fmt.Sscanf(text, "%d.%d", &major, &minor); n != 2 {
		return true
	}
	return major < 3 || major == 3 && minor < oldestMinor
}
