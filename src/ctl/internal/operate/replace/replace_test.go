package replace

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/client"
	"quoin.dev/ctl/internal/operate/admin"
	"quoin.dev/ctl/internal/operate/admin/admintest"
	"quoin.dev/ctl/internal/term"
	"quoin.dev/pkg/clusterurl"
)

// fake is a cluster that accepts every change, as with --strict-reconfig-check=false, and fails the test if one costs the quorum. Its
// operator starts a new member with the settings that were printed last.
type fake struct {
	*admintest.Cluster
	t        *testing.T
	flags    func(admin.Member) admin.Settings
	absent   bool // the operator starts no member
	crashes  bool // a new member joins and exits
	refusals int  // of additions, as in the first seconds after a reconnection
	tlsOnly  bool // the login may not be sent in plaintext
	journal  string
	out      strings.Builder
}

func newFake(t *testing.T, size int, down ...uint64) *fake {
	c := &fake{Cluster: admintest.New(size), t: t, journal: t.TempDir()}
	for _, n := range c.Nodes {
		n.Down, n.Status.RaftAppliedIndex = slices.Contains(down, n.Listed.ID), 30
	}
	return c
}

// printed returns the last value that was printed for a setting.
func (c *fake) printed(variable string) (value string) {
	for line := range strings.Lines(c.out.String()) {
		if rest, found := strings.CutPrefix(line, variable+"="); found {
			value = strings.TrimSpace(rest)
		}
	}
	return value
}

func (c *fake) Survey(ctx context.Context) (uint64, admin.Members, error) {
	for _, n := range c.Nodes {
		switch {
		case !n.Down && n.Listed.IsLearner:
			n.Status.RaftAppliedIndex = min(n.Status.RaftAppliedIndex+10, 30)
		case n.Listed.Name == "" && !c.absent && list(n.Listed.PeerURLs) == c.printed("ETCD_INITIAL_ADVERTISE_PEER_URLS"):
			c.checkInitialCluster(n)
			n.Down, n.Listed.Name, n.Listed.ClientURLs = c.crashes, c.printed("ETCD_NAME"), []string{c.printed("ETCD_ADVERTISE_CLIENT_URLS")}
		}
	}
	return c.Cluster.Survey(ctx)
}

// checkInitialCluster checks what a joining member does.
func (c *fake) checkInitialCluster(joining *admintest.Node) {
	initial, err := clusterurl.ParseFounders(c.printed("ETCD_INITIAL_CLUSTER"))
	if err != nil || len(initial) != len(c.Nodes) || !slices.Equal(initial[c.printed("ETCD_NAME")], joining.Listed.PeerURLs) {
		c.t.Errorf("the new member cannot join with %v (%v)", initial, err)
	}
}

func (c *fake) Settings(_ context.Context, m admin.Member) (admin.Settings, error) {
	if c.flags == nil {
		return admin.Settings{}, nil
	}
	return c.flags(m), nil
}

func (c *fake) MayQuery(urls []string) bool {
	return !c.tlsOnly || slices.ContainsFunc(urls, func(u string) bool { return strings.HasPrefix(u, "https:") })
}

func (c *fake) changed(format string, args ...any) error {
	if c.Leader() == 0 {
		c.t.Errorf("%s cost the quorum", fmt.Sprintf(format, args...))
	}
	return c.Changed(format, args...)
}

func (c *fake) Remove(_ context.Context, id uint64) error {
	c.Nodes = slices.DeleteFunc(c.Nodes, func(n *admintest.Node) bool { return n.Listed.ID == id })
	return c.changed("remove %x", id)
}

func (c *fake) AddLearner(_ context.Context, peerURLs []string) error {
	if c.refusals--; c.refusals >= 0 {
		return rpctypes.ErrUnhealthy
	}
	c.addLearner(uint64(0xa0+len(c.Changes)), "", peerURLs...)
	return c.changed("add %s", list(peerURLs))
}

func (c *fake) addLearner(id uint64, name string, peerURLs ...string) {
	c.Nodes = append(c.Nodes, &admintest.Node{
		Listed: &client.Member{ID: id, Name: name, PeerURLs: peerURLs, IsLearner: true}, Status: &client.StatusResponse{}, Down: name == "",
	})
}

func (c *fake) Promote(_ context.Context, id uint64) error {
	n := c.Node(id)
	if n.Listed.IsLearner = false; n.Down || n.Status.RaftAppliedIndex < 30 {
		c.t.Errorf("promoted a learner that is down or behind")
	}
	return c.changed("promote %s", n.Listed.Name)
}

func (c *fake) run(ctx context.Context, r term.Runner, o Options) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()
	r.Out, r.Err, r.Program, o.JournalDir = &c.out, io.Discard, "quoinctl", c.journal
	return Run(ctx, c, &r, o)
}

func (c *fake) expect(err error, wantErr, changes string) {
	c.t.Helper()
	if (err == nil) != (wantErr == "") || err != nil && !strings.Contains(err.Error(), wantErr) {
		c.t.Errorf("error %v, want %q\n%s", err, wantErr, &c.out)
	}
	if got := strings.Join(c.Changes, ", "); got != changes {
		c.t.Errorf("changes: %s\nwant:    %s\n%s", got, changes, &c.out)
	}
}

const (
	inPlace = "remove 2, add http://10.0.0.2:2380, promote node2"
	moved   = "add http://10.0.0.9:2380, promote node2"
)

var elsewhere = []string{"http://10.0.0.9:2380"}

// replacements succeed, and can be interrupted anywhere.
var replacements = map[string]struct {
	size    int
	down    []uint64
	options Options
	changes string
}{
	"in place":            {3, []uint64{2}, Options{Member: "node2"}, inPlace},
	"at another address":  {3, []uint64{2}, Options{Member: "node2", PeerURLs: elsewhere}, "remove 2, " + moved},
	"with another name":   {3, []uint64{2}, Options{Member: "node2", Name: "n9"}, strings.Replace(inPlace, "node2", "n9", 1)},
	"by ID":               {3, []uint64{2}, Options{Member: "2"}, inPlace},
	"two of five down":    {5, []uint64{2, 4}, Options{Member: "node2"}, inPlace},
	"a healthy member":    {3, nil, Options{Member: "node2", PeerURLs: elsewhere}, moved + ", remove 2"},
	"while another fails": {3, []uint64{3}, Options{Member: "node2", PeerURLs: elsewhere}, moved + ", remove 2"},
	"a sole member":       {1, nil, Options{Member: "node1", PeerURLs: elsewhere}, "add http://10.0.0.9:2380, promote node1, remove 1"},
	"after a recovery":    {1, nil, Options{Member: "node2", PeerURLs: elsewhere}, moved},
}

func TestReplace(t *testing.T) {
	for name, tc := range replacements {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newFake(t, tc.size, tc.down...)
				c.expect(c.run(t.Context(), term.Runner{DryRun: true}, tc.options), "", "")
				c.refusals, c.AfterChange = 3, func() error { return rpctypes.ErrTimeout }
				c.expect(c.run(t.Context(), term.Runner{}, tc.options), "", tc.changes)
				if files, _ := os.ReadDir(c.journal); len(files) > 0 {
					t.Errorf("the journal still has %v", files)
				}
				if tc.options.Name == "" && tc.options.Member != "2" { // otherwise the argument names no member any more
					c.expect(c.run(t.Context(), term.Runner{}, tc.options), "", tc.changes)
				}
			})
		})
	}
}

func TestRepeatAfterEachInterruption(t *testing.T) {
	for name, tc := range replacements {
		for at := 1; at <= strings.Count(tc.changes, ",")+1; at++ {
			t.Run(fmt.Sprintf("%s/after change %d", name, at), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c := newFake(t, tc.size, tc.down...)
					ctx, cancel := context.WithCancel(t.Context())
					defer cancel()
					c.AfterChange = func() error {
						if len(c.Changes) == at {
							cancel()
							return ctx.Err()
						}
						return nil
					}
					if err := c.run(ctx, term.Runner{}, tc.options); !errors.Is(err, context.Canceled) {
						t.Fatalf("error %v", err)
					}
					c.expect(c.run(t.Context(), term.Runner{}, tc.options), "", tc.changes)
				})
			})
		}
	}
}

func TestSpecialCases(t *testing.T) {
	node2 := Options{Member: "node2"}
	corrupt := func(c *fake) { c.Raised = []*client.AlarmMember{{MemberID: 2, Alarm: pb.AlarmType_CORRUPT}} }
	for name, tc := range map[string]struct {
		down                 []uint64
		prepare              func(*fake)
		options              Options
		err, changes, prints string
	}{
		"healthy":       {options: node2, prints: "nothing to do"},
		"no quorum":     {down: []uint64{2, 3}, options: node2, err: "no quorum"},
		"misspelled":    {down: []uint64{2}, options: Options{Member: "nod2"}, err: "the members are node1, node2, node3"},
		"and with URLs": {down: []uint64{2}, options: Options{Member: "nod2", PeerURLs: elsewhere}, err: "that are down (node2)"},
		"the URL is taken": {
			down: []uint64{2}, options: Options{Member: "node2", PeerURLs: []string{"http://10.0.0.3:2380"}}, err: "peer URL of member node3",
		},
		"the client URL is taken":         {options: Options{Member: "node2", PeerURLs: []string{"http://10.0.0.2:2390"}}, err: "--client-urls"},
		"the name is taken":               {down: []uint64{2}, options: Options{Member: "node2", Name: "node3"}, err: "already named node3"},
		"the name is ambiguous":           {prepare: func(c *fake) { c.Node(3).Listed.Name = "node2" }, options: node2, err: "2 members are named"},
		"corrupt":                         {prepare: corrupt, options: node2, changes: inPlace, prints: "`quoinctl alarm disarm`"},
		"corrupt, but needed":             {down: []uint64{3}, prepare: corrupt, options: node2, err: "would cost the quorum"},
		"stalled":                         {prepare: func(c *fake) { c.Stall(2) }, options: node2, changes: inPlace, prints: "its disk is stalled"},
		"corrupt, but another is stalled": {prepare: func(c *fake) { corrupt(c); c.Stall(3) }, options: node2, err: "would cost the quorum"},
		"rejoining": {
			prepare: func(c *fake) {
				c.Node(2).Status.Errors = []string{"etcdserver: this member lost its data and does not vote until it has caught up"}
			},
			options: node2, err: "recovering by itself",
		},
		"another learner": {
			down: []uint64{2}, prepare: func(c *fake) { c.addLearner(7, "standby", "http://10.0.0.7:2380") },
			options: node2, err: "`quoinctl member promote standby`",
		},
		"a forgotten learner": {prepare: func(c *fake) { c.Node(2).Listed.IsLearner = true }, options: node2, changes: "promote node2"},
		"a lost standby": {
			down: []uint64{2}, prepare: func(c *fake) { c.Node(2).Listed.IsLearner = true },
			options: Options{Member: "node2", Learner: true}, changes: "remove 2, add http://10.0.0.2:2380",
		},
		"continued on another machine": {
			prepare: func(c *fake) { c.addLearner(7, "", elsewhere...) }, options: Options{Member: "node4", PeerURLs: elsewhere}, changes: "promote node4",
		},
		"the learner crashes": {
			down: []uint64{2}, prepare: func(c *fake) { c.crashes = true }, options: node2,
			err: "deadline", changes: "remove 2, add http://10.0.0.2:2380", prints: "has joined, but is not up",
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newFake(t, 3, tc.down...)
				if tc.prepare != nil {
					tc.prepare(c)
				}
				c.expect(c.run(t.Context(), term.Runner{}, tc.options), tc.err, tc.changes)
				if !strings.Contains(c.out.String(), tc.prints) {
					t.Errorf("want %q in:\n%s", tc.prints, &c.out)
				}
			})
		})
	}
}

// The operator may read the plan for minutes.
func TestClusterChangesBeforeConfirmation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newFake(t, 3, 2)
		r := term.Runner{Confirm: func(context.Context) (bool, error) {
			c.Node(2).Down, c.Node(3).Down = false, true
			return true, nil
		}}
		c.expect(c.run(t.Context(), r, Options{Member: "node2"}), "it is up again", "")
	})
}

func TestCorrectAMistypedURL(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newFake(t, 3, 2)
		const before = "remove 2, add http://10.0.0.99:2380"
		c.absent = true
		c.expect(c.run(t.Context(), term.Runner{}, Options{Member: "node2", PeerURLs: []string{"http://10.0.0.99:2380"}, NoWait: true}), "", before)
		c.absent = false
		c.out.Reset()
		c.expect(c.run(t.Context(), term.Runner{}, Options{Member: "node2", PeerURLs: elsewhere}), "", before+", remove a1, "+moved)
		if got := c.printed("ETCD_ADVERTISE_CLIENT_URLS"); got != "http://10.0.0.9:2379" {
			t.Errorf("the client URL is %s", got)
		}
	})
}
