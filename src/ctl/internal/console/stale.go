package console

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"quoin.dev/api/rpctypes"
	"quoin.dev/client"
	"quoin.dev/pkg/sleep"
)

// A page that only shows keys falls back to a member's local data when a linearizable read cannot succeed, and says so. A preview
// never does: a change must be based on current data, and needs a quorum anyway.

const (
	// A read is given up when leaderlessChecks successive checks, leaderCheckInterval apart, find no leader.
	leaderCheckInterval = 250 * time.Millisecond
	leaderlessChecks    = 2
	// staleHeader marks a download.
	staleHeader = "Quoin-Stale"
)

var errNoQuorum = fmt.Errorf("%w. Changes need a quorum; the Overview page shows the cause", rpctypes.ErrNoLeader)

// getPage sends one read.
func (r *request) getPage(ctx context.Context, key string, opts ...client.OpOption) (*client.GetResponse, error) {
	if r.stale {
		return r.getLocal(ctx, key, opts)
	}
	page, err := r.getCurrent(ctx, key, opts)
	late := errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil && r.client.Unreachable() == nil
	if !r.readOnly || !late && !errors.Is(err, rpctypes.ErrNoLeader) && !errors.Is(err, rpctypes.ErrTimeout) {
		return page, err
	}
	if page, err = r.getLocal(ctx, key, opts); err == nil {
		r.stale = true
		r.markStale(fmt.Sprintf("Possibly stale: no quorum confirmed this read. It shows the local data of member %x, at revision %d.",
			page.GetHeader().GetMemberId(), page.GetHeader().GetRevision()))
	}
	return page, err
}

// getCurrent sends a linearizable read. Without a leader it fails early, with errNoQuorum.
func (r *request) getCurrent(ctx context.Context, key string, opts []client.OpOption) (*client.GetResponse, error) {
	ctx, cancel := client.WithStallTimeout(ctx, r.Timeout)
	defer cancel()
	ctx, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	go func() {
		if r.awaitLeaderless(ctx) {
			giveUp(errNoQuorum)
		}
	}()
	page, err := r.client.Get(ctx, key, opts...)
	if err != nil && context.Cause(ctx) == errNoQuorum {
		return nil, errNoQuorum
	}
	return page, err
}

// awaitLeaderless returns true when the members have no leader, and false when ctx is done.
func (c *Console) awaitLeaderless(ctx context.Context) bool {
	for found := 0; found < leaderlessChecks; {
		if sleep.For(ctx, leaderCheckInterval) != nil {
			return false
		}
		if status, err := c.client.Status(ctx, ""); err == nil && status.Leader == 0 {
			found++
		} else {
			found = 0
		}
	}
	return true
}

// getLocal sends a serializable read. The revision of an earlier page may be missing on a member that is further behind, so it
// tries the others.
func (r *request) getLocal(ctx context.Context, key string, opts []client.OpOption) (page *client.GetResponse, err error) {
	ctx, cancel := client.WithStallTimeout(ctx, r.Timeout)
	defer cancel()
	for range 2 * len(r.Cluster.Endpoints) {
		if page, err = r.client.Get(ctx, key, append(slices.Clip(opts), client.WithSerializable())...); !errors.Is(err, rpctypes.ErrFutureRev) {
			break
		}
	}
	return page, err
}

func (r *request) markStale(text string) {
	if r.file {
		r.w.Header().Set(staleHeader, text)
	} else {
		r.send(update{Stale: text})
	}
}
