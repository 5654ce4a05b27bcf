package reclaim

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"google.golang.org/protobuf/proto"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/api/usagepb"
	"quoin.dev/client"
	"quoin.dev/ctl/internal/observe/probe"
	"quoin.dev/ctl/internal/operate/admin"
	"quoin.dev/ctl/internal/operate/admin/admintest"
	"quoin.dev/ctl/internal/term"
)

const testQuota = 100e6

// full is a cluster that has reached its quota.
type full struct {
	*admintest.Cluster
	liveBytes int64
	compacted int64
	etcd      bool
	diskFull  uint64 // a member that cannot defragment
	slow      uint64 // a member that finishes its compaction only during its first defragmentation
	out       strings.Builder
}

func newFull(liveBytes int64) *full {
	c := &full{Cluster: admintest.New(3), liveBytes: liveBytes}
	c.Raised = []*client.AlarmMember{{MemberID: 1, Alarm: pb.AlarmType_NOSPACE}, {MemberID: 3, Alarm: pb.AlarmType_NOSPACE}}
	for _, n := range c.Nodes {
		n.Status.Header.Revision, n.Status.DbSize, n.Status.DbSizeInUse, n.Status.DbSizeQuota = 500, testQuota, testQuota, testQuota
	}
	return c
}

func (c *full) Status(_ context.Context, m admin.Member) (*client.StatusResponse, error) {
	return proto.CloneOf(c.Node(m.ID()).Status), nil
}

func (c *full) space(historyBytes, revisions int64) *usagepb.SpaceResponse {
	var b usagepb.SpaceBuilder
	for _, key := range []string{"/events/a", "/events/b"} {
		b.Add([]byte(key), c.liveBytes/2, historyBytes/2, revisions)
	}
	return b.Response()
}

func (c *full) Space(context.Context, admin.Member) (*usagepb.SpaceResponse, error) {
	if c.etcd {
		return nil, probe.ErrUnsupported
	}
	return c.space(testQuota-c.liveBytes, 250), nil
}

func (c *full) Scan(admin.Member) (*usagepb.SpaceResponse, error) { return c.space(0, 0), nil }

func (c *full) Compact(_ context.Context, revision int64) error {
	if revision <= c.compacted {
		return rpctypes.ErrCompacted
	}
	c.compacted = revision
	for _, n := range c.Nodes {
		if !n.Down && n.Listed.ID != c.slow {
			n.Status.DbSizeInUse = c.liveBytes
		}
	}
	return c.Changed("compact %d", revision)
}

func (c *full) Defragment(_ context.Context, m admin.Member) error {
	if m.ID() == c.diskFull {
		return errors.New("no space left on device")
	}
	s := c.Node(m.ID()).Status
	if s.DbSize = s.DbSizeInUse; m.ID() == c.slow {
		s.DbSizeInUse = c.liveBytes
	}
	return c.Changed("defragment %s", m.Name())
}

func (c *full) Disarm(_ context.Context, a *client.AlarmMember) error {
	c.Raised = slices.DeleteFunc(slices.Clone(c.Raised), func(raised *client.AlarmMember) bool { return raised == a })
	return c.Changed("disarm %d", a.MemberID)
}

func (c *full) run(ctx context.Context, r term.Runner, keep int64) error {
	r.Out, r.Err, r.Program = &c.out, io.Discard, "quoinctl"
	return Run(ctx, c, &r, keep)
}

func TestReclaim(t *testing.T) {
	const all = "compact 500, defragment node3, defragment node2, defragment node1"
	for name, tc := range map[string]struct {
		prepare     func(*full)
		runner      term.Runner
		keep        int64
		changes     string
		prints, err string
	}{
		"the leader comes last": {changes: all + ", disarm 1, disarm 3", prints: "/events/ 2 10 MB 90 MB"},
		"a member is down": {
			prepare: func(c *full) { c.Node(1).Down = true },
			changes: "compact 500, defragment node3, defragment node2, disarm 1, disarm 3", prints: "node1 was skipped",
		},
		"a disk is stalled": {
			prepare: func(c *full) { c.Stall(3) },
			changes: "compact 500, defragment node2, defragment node1, disarm 1, disarm 3", prints: "skipped: its disk is stalled",
		},
		"a learner refuses to defragment": {
			prepare: func(c *full) { c.Node(3).Listed.IsLearner = true },
			changes: "compact 500, defragment node2, defragment node1, disarm 1, disarm 3", prints: "The learner node3 was skipped",
		},
		"a member is still compacting": {prepare: func(c *full) { c.slow = 3 }, changes: all + ", defragment node3, disarm 1, disarm 3"},
		"etcd":                         {prepare: func(c *full) { c.etcd = true }, changes: all + ", disarm 1, disarm 3", prints: "/events/ 2 10 MB unknown"},
		"current keys fill the quota": {
			prepare: func(c *full) { c.liveBytes = 98e6 },
			changes: all, prints: "ETCD_QUOTA_BACKEND_BYTES=200000000", err: "writes are still blocked",
		},
		"current keys are near the quota": {
			prepare: func(c *full) { c.liveBytes = 85e6 }, changes: all + ", disarm 1, disarm 3", prints: "takes 85% of the quota",
		},
		"a disk is full": {
			prepare: func(c *full) { c.diskFull = 3 },
			changes: "compact 500, defragment node2, defragment node1", prints: "no space left", err: "failed to defragment node3",
		},
		"some history is kept": {keep: 100, changes: strings.Replace(all, "500", "400", 1) + ", disarm 1, disarm 3"},
		"all history is kept":  {keep: 500, changes: strings.TrimPrefix(all, "compact 500, "), err: "fills the quota"},
		"no quorum":            {prepare: func(c *full) { c.Node(1).Down, c.Node(2).Down = true, true }, err: "no quorum; run `quoinctl status`"},
		"CORRUPT":              {prepare: func(c *full) { c.Raised[1].Alarm = pb.AlarmType_CORRUPT }, err: "CORRUPT"},
		"dry run":              {runner: term.Runner{DryRun: true}, prints: "deleted permanently"},
		"declined":             {runner: term.Runner{Confirm: func(context.Context) (bool, error) { return false, nil }}, err: "nothing was changed"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newFull(10e6)
				if tc.prepare != nil {
					tc.prepare(c)
				}
				err := c.run(t.Context(), tc.runner, tc.keep)
				if (err == nil) != (tc.err == "") || err != nil && !strings.Contains(err.Error(), tc.err) {
					t.Errorf("error %v, want %q", err, tc.err)
				}
				if got := strings.Join(c.Changes, ", "); got != tc.changes {
					t.Errorf("changes: %s\nwant:    %s", got, tc.changes)
				}
				if out := strings.Join(strings.Fields(c.out.String()), " "); !strings.Contains(out, tc.prints) || err != nil && strings.Contains(out, "Done") {
					t.Errorf("want %q in:\n%s", tc.prints, &c.out)
				}
			})
		})
	}
}

func TestRepeatAfterEachInterruption(t *testing.T) {
	for at := 1; at <= 5; at++ {
		synctest.Test(t, func(t *testing.T) {
			c := newFull(10e6)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			c.AfterChange = func() error {
				if len(c.Changes) == at {
					cancel()
					return ctx.Err()
				}
				return nil
			}
			if err := c.run(ctx, term.Runner{}, 0); err == nil || len(c.Changes) != at {
				t.Fatalf("interrupted at change %d: error %v after %q", at, err, c.Changes)
			}
			err := c.run(t.Context(), term.Runner{}, 0)
			if err != nil || len(c.Raised) > 0 || slices.ContainsFunc(c.Nodes, func(n *admintest.Node) bool { return n.Status.DbSize != c.liveBytes }) {
				t.Errorf("repeated after change %d: error %v\n%s", at, err, &c.out)
			}
		})
	}
}
