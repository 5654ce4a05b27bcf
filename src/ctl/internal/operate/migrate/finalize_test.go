package migrate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"

	"quoin.dev/api/rpctypes"
	"quoin.dev/client"
	"quoin.dev/ctl/internal/observe/diagnosis"
	"quoin.dev/ctl/internal/observe/probe"
	"quoin.dev/ctl/internal/operate/admin"
	"quoin.dev/ctl/internal/operate/admin/admintest"
	"quoin.dev/ctl/internal/term"
)

type fakeCluster struct {
	*admintest.Cluster
	refusal error
	stuck   uint64 // a member that does not apply the new version
}

// newCluster has a member for each word: an etcd version, or quoin held at 3.5. The first one leads, and ? marks a learner.
func newCluster(text string) *fakeCluster {
	words := strings.Fields(text)
	c := &fakeCluster{Cluster: admintest.New(len(words))}
	for i, n := range c.Nodes {
		n.Status.Version, n.Listed.IsLearner = strings.CutPrefix(words[i], "?")
		n.Software, n.Status.StorageVersion = diagnosis.Software{Implementation: "etcd", Version: n.Status.Version}, n.Status.Version
		if words[i] == "quoin" {
			n.Status.Version, n.Software = "3.7.5", diagnosis.Software{Implementation: "quoin", ClusterVersion: "3.5.0"}
		}
	}
	return c
}

func (c *fakeCluster) members() admin.Members {
	_, members, _ := c.Survey(context.Background())
	return members
}

func (c *fakeCluster) Finalize(_ context.Context, m admin.Member, action client.DowngradeAction) (string, error) {
	if needsSwitch(m) {
		return "", probe.ErrUnsupported
	}
	if action == client.DowngradeValidate {
		return m.Software.ClusterVersion, c.refusal
	}
	for _, n := range c.Nodes {
		if n.Listed.ID != c.stuck {
			n.Software.ClusterVersion = "3.7.0"
		}
	}
	return "3.7", c.Changed("finalize")
}

// Each case runs twice, which must not change more than once.
func TestFinalize(t *testing.T) {
	for name, test := range map[string]struct {
		members, want   string
		refusal         error
		stuck           uint64
		dryRun, decline bool
		changes         int
		finalized       bool
	}{
		"held":           {members: "quoin quoin", want: "every member has cluster version 3.7", changes: 1, finalized: true},
		"etcd 3.7 leads": {members: "3.7.5 quoin", want: "nothing to finalize", changes: 1, finalized: true},
		"only etcd 3.7":  {members: "3.7.5", want: "nothing to finalize", finalized: true},
		"dry run":        {members: "quoin", dryRun: true, want: "etcd 3.5 will no longer start"},
		"declined":       {members: "quoin", decline: true, want: "canceled"},
		"old member":     {members: "quoin ?3.5.5", want: "first switch node2 (etcd 3.5.5)"},
		"refused":        {members: "quoin", refusal: errors.New("unreachable"), want: "unreachable"},
		"not root":       {members: "quoin", refusal: rpctypes.ErrPermissionDenied, want: "requires the root role"},
		"unconfirmed":    {members: "quoin quoin", stuck: 2, want: "no confirmation from node2", changes: 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			c, out := newCluster(test.members), new(strings.Builder)
			c.refusal, c.stuck = test.refusal, test.stuck
			r := &term.Runner{Out: out, Err: io.Discard, DryRun: test.dryRun}
			r.Confirm = func(context.Context) (bool, error) { return !test.decline, nil }
			for range 2 {
				result, err := Finalize(t.Context(), c, r)
				if fmt.Fprintln(out, err); (err == nil && result.Finalized) != test.finalized {
					t.Errorf("%s: %+v, %v", name, result, err)
				}
			}
			if len(c.Changes) != test.changes || !strings.Contains(out.String(), test.want) {
				t.Errorf("%s: %d changes\n%s", name, len(c.Changes), out)
			}
		})
	}
}
