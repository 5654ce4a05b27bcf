package admin

import (
	"cmp"
	"context"
	"errors"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"quoin.dev/api/rpctypes"
	"quoin.dev/api/usagepb"
	"quoin.dev/client"
	"quoin.dev/ctl/internal/observe/probe"
)

// spaceTimeout allows for an index with millions of keys.
const spaceTimeout = 30 * time.Second

// Alarms returns the active alarms.
func (c *Cluster) Alarms(ctx context.Context) ([]*client.AlarmMember, error) {
	resp, err := callVoter(ctx, c, 0, c.timeout, func(ctx context.Context, cl *client.Client) (*client.AlarmResponse, error) {
		return cl.AlarmList(ctx)
	})
	if Transient(err) { // this is the first write of each procedure
		err = cmp.Or(c.stalledQuorum(), err)
	}
	return resp.GetAlarms(), err
}

// Disarm clears one alarm.
func (c *Cluster) Disarm(ctx context.Context, alarm *client.AlarmMember) error {
	_, err := callVoter(ctx, c, 0, c.timeout, func(ctx context.Context, cl *client.Client) (*client.AlarmResponse, error) {
		return cl.AlarmDisarm(ctx, alarm)
	})
	return err
}

// Compact discards the history before a revision. It waits until the member that was asked has deleted it.
func (c *Cluster) Compact(ctx context.Context, revision int64) error {
	_, err := callVoter(ctx, c, 0, 0, func(ctx context.Context, cl *client.Client) (*client.CompactResponse, error) {
		return cl.Compact(ctx, revision, client.WithCompactPhysical())
	})
	return err
}

// Defragment waits until m has rewritten its database.
func (c *Cluster) Defragment(ctx context.Context, m Member) error {
	_, err := call(ctx, c, m, 0, func(ctx context.Context, cl *client.Client) (*client.DefragmentResponse, error) {
		return cl.Defragment(ctx, "")
	})
	return err
}

// Status returns the current status of m.
func (c *Cluster) Status(ctx context.Context, m Member) (*client.StatusResponse, error) {
	return call(ctx, c, m, c.timeout, func(ctx context.Context, cl *client.Client) (*client.StatusResponse, error) {
		return cl.Status(ctx, "")
	})
}

// Remove removes a member. The request goes to another one, which stays to respond.
func (c *Cluster) Remove(ctx context.Context, id uint64) error {
	_, err := callVoter(ctx, c, id, c.timeout, func(ctx context.Context, cl *client.Client) (*client.MemberRemoveResponse, error) {
		return cl.MemberRemove(ctx, id)
	})
	return err
}

// AddLearner adds a learner.
func (c *Cluster) AddLearner(ctx context.Context, peerURLs []string) error {
	_, err := callVoter(ctx, c, 0, c.timeout, func(ctx context.Context, cl *client.Client) (*client.MemberAddResponse, error) {
		return cl.MemberAddAsLearner(ctx, peerURLs)
	})
	return err
}

// Promote makes a learner a voting member.
func (c *Cluster) Promote(ctx context.Context, id uint64) error {
	_, err := callVoter(ctx, c, id, c.timeout, func(ctx context.Context, cl *client.Client) (*client.MemberPromoteResponse, error) {
		return cl.MemberPromote(ctx, id)
	})
	return err
}

// Finalize asks m to validate or to enable the end of a migration, and returns the cluster version afterwards, or probe.ErrUnsupported.
func (c *Cluster) Finalize(ctx context.Context, m Member, action client.DowngradeAction) (string, error) {
	// The member waits for all others, and its error names those that are silent.
	resp, err := call(ctx, c, m, maxRequestTimeout, func(ctx context.Context, cl *client.Client) (*client.DowngradeResponse, error) {
		return cl.Downgrade(ctx, action, "finalize")
	})
	switch code := probe.Code(err); {
	case code == codes.Unimplemented, errors.Is(err, rpctypes.Error(rpctypes.ErrGRPCWrongDowngradeVersionFormat)):
		err = probe.ErrUnsupported
	case code == codes.FailedPrecondition:
		err = errors.New(status.Convert(err).Message())
	}
	return resp.GetVersion(), err
}

// Space returns the largest prefixes and keys with their history, or probe.ErrUnsupported.
func (c *Cluster) Space(ctx context.Context, m Member) (*usagepb.SpaceResponse, error) {
	return callUsage(ctx, c, m, spaceTimeout, func(ctx context.Context, usage usagepb.UsageClient) (*usagepb.SpaceResponse, error) {
		return usage.Space(ctx, &usagepb.SpaceRequest{})
	})
}

// Scan is the substitute for Space on etcd. It reads all current keys and values.
func (c *Cluster) Scan(m Member) (*usagepb.SpaceResponse, error) { return c.prober.Scan(m.Member) }

// Top returns the heaviest consumers, or probe.ErrUnsupported.
func (c *Cluster) Top(ctx context.Context, m Member, r *usagepb.TopRequest) (*usagepb.TopResponse, error) {
	return callUsage(ctx, c, m, c.timeout, func(ctx context.Context, usage usagepb.UsageClient) (*usagepb.TopResponse, error) {
		return usage.Top(ctx, r)
	})
}

// Acknowledge ends the member's report that a majority has outvoted it, or returns probe.ErrUnsupported.
func (c *Cluster) Acknowledge(ctx context.Context, m Member) (*usagepb.AcknowledgeResponse, error) {
	resp, err := call(ctx, c, m, c.timeout, func(ctx context.Context, cl *client.Client) (*usagepb.AcknowledgeResponse, error) {
		return usagepb.NewRepairClient(cl.ActiveConnection()).Acknowledge(ctx, &usagepb.AcknowledgeRequest{})
	})
	if probe.Code(err) == codes.Unimplemented {
		err = probe.ErrUnsupported
	}
	return resp, err
}

func callUsage[T any](ctx context.Context, c *Cluster, m Member, timeout time.Duration,
	request func(context.Context, usagepb.UsageClient) (T, error),
) (T, error) {
	response, err := call(ctx, c, m, timeout, func(ctx context.Context, cl *client.Client) (T, error) {
		return request(ctx, usagepb.NewUsageClient(cl.ActiveConnection()))
	})
	if probe.Code(err) == codes.Unimplemented || RefusedByLearner(err) {
		err = probe.ErrUnsupported
	}
	return response, err
}

// RefusedByLearner reports whether err is a learner's response to a request that only voting members serve.
func RefusedByLearner(err error) bool {
	return errors.Is(rpctypes.Error(err), rpctypes.Error(rpctypes.ErrGRPCNotSupportedForLearner))
}

// Transient reports whether a request that failed with err may succeed after an election or a reconnection.
func Transient(err error) bool {
	code := probe.Code(err)
	return code == codes.Unavailable || code == codes.DeadlineExceeded || errors.Is(err, context.DeadlineExceeded) ||
		errors.Is(err, ErrNoQuorum) || errors.Is(err, rpctypes.ErrNotLeader)
}
