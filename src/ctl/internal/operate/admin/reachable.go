package admin

import (
	"context"
	"errors"
	"sync"
	"time"

	"quoin.dev/client"
)

const (
	// connectionPollInterval is how often WhileReachable checks the connection.
	connectionPollInterval = 50 * time.Millisecond
	// defaultDialTimeout replaces a dial timeout of 0.
	defaultDialTimeout = 2 * time.Second
)

// WhileReachable runs request, and cancels it once c has had no connection for dialTimeout. The error is then the one that the
// request would have returned at its deadline. So a timeout that allows for slow work is not spent on a member that is down.
func WhileReachable(ctx context.Context, c *client.Client, dialTimeout time.Duration, request func(context.Context) error) error {
	if dialTimeout <= 0 {
		dialTimeout = defaultDialTimeout
	}
	ctx, cancel := context.WithCancel(ctx)
	var outage *client.UnreachableError
	var watching sync.WaitGroup
	watching.Go(func() {
		outage = awaitOutage(ctx, c, dialTimeout)
		cancel()
	})
	err := request(ctx)
	cancel()
	watching.Wait()
	if err != nil && outage != nil {
		return &client.UnreachableError{Err: context.DeadlineExceeded, Endpoints: outage.Endpoints}
	}
	return err
}

// awaitOutage returns why c has had no connection for limit, or nil when ctx is done.
func awaitOutage(ctx context.Context, c *client.Client, limit time.Duration) (outage *client.UnreachableError) {
	tick := time.NewTicker(connectionPollInterval)
	defer tick.Stop()
	for connected := time.Now(); ; {
		select {
		case <-ctx.Done():
			return nil
		case now := <-tick.C:
			if !errors.As(c.Unreachable(), &outage) {
				connected = now
			} else if now.Sub(connected) >= limit {
				return outage
			}
		}
	}
}
