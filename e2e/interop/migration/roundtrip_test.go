package migration

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"quoin.dev/pkg/testkit"
	"quoin.dev/pkg/tlsfiles/certtest"
	"quoin.dev/quoin/e2e/interop/lab"
)

// route says how a cluster changes its binary.
type route struct {
	name    string
	voters  int
	rolling bool
	stop    func(*lab.Member, testing.TB)
	always  lab.Kind // the version that takes this route outside the full matrix
}

var routes = []route{
	{"one-stopped", 1, false, (*lab.Member).Stop, ""},
	{"one-killed", 1, false, (*lab.Member).Kill, lab.Etcd34},
	{"all-stopped", 3, false, (*lab.Member).Stop, ""},
	{"all-killed", 3, false, (*lab.Member).Kill, ""},
	{"rolling-stopped", 3, true, (*lab.Member).Stop, ""},
	{"rolling-killed", 3, true, (*lab.Member).Kill, lab.Etcd35},
}

// TestRoundTrip takes a cluster with TLS, auth, leases, a learner, removed members and purged WALs to quoin, back to etcd and to quoin
// again, and finalizes the migration. It leaves authentication off where that rules out the route.
func TestRoundTrip(t *testing.T) {
	eachOld(t, func(t *testing.T, old lab.Kind) {
		for _, r := range routes {
			if fullMatrix || r.always == old {
				t.Run(r.name, func(t *testing.T) {
					t.Parallel()
					roundTrip(t, old, r)
				})
			}
		}
	}, lab.Etcd34, lab.Etcd35)
}

// trip is a cluster on a route, and everything that it has acknowledged.
type trip struct {
	route
	*lab.Cluster // the voting members; the first is never removed
	learner      *lab.Member
	auth         bool
	accounts     accounts
	loads        []*lab.Writes
}

func roundTrip(t *testing.T, old lab.Kind, r route) {
	ca := certtest.New(t, "ca")
	c := &trip{route: r, Cluster: lab.PrepareSecureCluster(t, ca, r.voters, oldFlags(old, "--client-cert-auth", "--max-wals=1")...)}
	first := c.Members[0]
	migrate := func(args ...string) {
		t.Helper()
		root := first.As.Certificate
		run(t, "quoinctl", append([]string{"--endpoints=" + first.ClientURL, "--cacert=" + ca.CA(), "--cert=" + root.Cert, "--key=" + root.Key,
			"--command-timeout=1m", "migrate"}, args...)...)
	}
	startAll(t, c.Cluster, old)
	awaitVersion(t, clusterVersions[old], c.Members...)
	if c.auth = !r.rolling || !lacksPermissionChecks(old); c.auth {
		enableAuth(t, first)
	}
	c.purgeWALs(t)
	c.addLearner(t)
	c.replaceMember(t)
	migrate("rehearse")
	for leg, kind := range []lab.Kind{lab.Quoin, old, lab.Quoin} {
		t.Logf("switching to %s", kind)
		c.switchTo(t, kind)
		if leg == 0 {
			c.purgeWALs(t)
		}
		c.replaceMember(t)
		awaitVersion(t, clusterVersions[old], c.Members...)
	}

	migrate("finalize", "--yes")
	awaitVersion(t, finalVersion, c.all()...)
	for _, m := range c.all() {
		awaitFinalSnapshot(t, m)
		c.stop(m, t)
	}
	first.Refuses(t, old)
	for _, m := range c.Members {
		m.Flags = slices.DeleteFunc(slices.Clone(m.Flags), func(flag string) bool { return slices.Contains(oldFlags(old), flag) })
	}
	startAll(t, c.Cluster, lab.Etcd)
	c.verify(t)
}

// awaitFinalSnapshot waits for the raft snapshot that follows the finalization. Without it, etcd 3.4 may miss the new cluster version.
func awaitFinalSnapshot(t *testing.T, m *lab.Member) {
	t.Helper()
	testkit.WaitFor(t, m.Name+" saves a snapshot with cluster version "+finalVersion, func() bool {
		files, err := filepath.Glob(filepath.Join(m.Dir, "member", "snap", "*.snap"))
		must(t, err)
		return slices.ContainsFunc(files, func(file string) bool {
			var term, index uint64
			_, err := fmt.Sscanf(filepath.Base(file), "%x-%x.snap", &term, &index)
			must(t, err)
			data, _ := os.ReadFile(file) // It may have been purged.
			return strings.Contains(string(data), finalVersion) && m.LogCount(fmt.Sprintf(`"saved snapshot","snapshot-index":%d}`, index)) > 0
		})
	})
}

func (c *trip) addAccount(t *testing.T, m *lab.Member) {
	if c.auth {
		c.accounts.add(t, m)
	}
}

func (c *trip) all() []*lab.Member { return append(slices.Clone(c.Members), c.learner) }

// switchTo replaces the binary of every member while clients write and watch.
func (c *trip) switchTo(t *testing.T, kind lab.Kind) {
	first, prefix := c.Members[0], fmt.Sprintf("load%d/", len(c.loads))
	members := lab.Listed(t, first)
	watcher := lab.Client(t, c.Members...)
	defer watcher.Close()
	from := put(t, first, "compacted")
	ok(t)(watcher.Compact(lab.Context(t), from, clientv3.WithCompactPhysical()))
	events := watchThroughStop(lab.Context(t), watcher, prefix, from+1, first.Kind)
	load := lab.StartWrites(t, prefix, 50*time.Millisecond, c.Members)
	c.loads = append(c.loads, load)
	load.Reach(t, 20)
	if c.rolling {
		for _, m := range c.Members {
			c.addAccount(t, m)
			c.stop(m, t)
			load.Reach(t, 20)
			m.Start(t, kind)
			load.Reach(t, 20)
		}
		c.stop(c.learner, t)
	} else {
		c.addAccount(t, first)
		for _, m := range c.all() {
			c.stop(m, t)
		}
		startAll(t, c.Cluster, kind)
	}
	c.learner.StartLearner(t, kind)
	load.Reach(t, 20)
	expectEvents(t, events, load.Verify(t, c.Members))
	if got := lab.Listed(t, first); got != members {
		t.Fatalf("%s lists the members\n%s\nwant\n%s", kind, got, members)
	}
	c.verify(t)
}

// watchThroughStop watches a prefix while members of a kind stop. An old etcd that stops with TLS may answer a reconnecting watch with
// an empty HTTP response, which its client takes as final. Only then is the watch resumed.
func watchThroughStop(ctx context.Context, client *clientv3.Client, prefix string, next int64, stopping lab.Kind) clientv3.WatchChan {
	buffered := make(chan clientv3.WatchResponse, 1<<16) // the client drops an error that is not read at once
	go func() {
		defer close(buffered)
		for resume := true; resume; {
			resume = false
			for response := range client.Watch(ctx, prefix, clientv3.WithPrefix(), clientv3.WithRev(next)) {
				if resume = stopping != lab.Quoin && strings.Contains(fmt.Sprint(response.Err()), "missing HTTP content-type"); resume {
					break
				}
				for _, e := range response.Events {
					next = e.Kv.ModRevision + 1
				}
				buffered <- response
			}
		}
	}()
	return buffered
}

// expectEvents expects one event for each stored key, in the order of their revisions.
func expectEvents(t *testing.T, events clientv3.WatchChan, stored map[string]int64) {
	t.Helper()
	for want := slices.Sorted(maps.Values(stored)); len(want) > 0; {
		response, open := <-events
		if !open || response.Err() != nil {
			t.Fatalf("the watch ended before revision %d: %v", want[0], response.Err())
		}
		for _, e := range response.Events {
			if len(want) == 0 || e.Kv.ModRevision != want[0] || stored[string(e.Kv.Key)] != want[0] {
				t.Fatalf("the watch delivered %v, want the revisions %v", e.Kv, want)
			}
			want = want[1:]
		}
	}
}

func (c *trip) verify(t *testing.T) {
	for _, load := range c.loads {
		load.Verify(t, c.Members)
	}
	for _, m := range c.Members {
		c.accounts.verify(t, m)
	}
	expectHealthy(t, c.Members...)
}

func (c *trip) addLearner(t *testing.T) {
	first := c.Members[0]
	c.learner = c.Newcomer(t, first.Flags...)
	lab.AddMember(t, first, c.learner, true)
	expectHealthy(t, c.Members...) // The learner may ask any of them for the member list.
	c.learner.StartLearner(t, first.Kind)
	testkit.WaitFor(t, c.learner.Name+" publishes its name", func() bool {
		return slices.ContainsFunc(lab.MembersOf(t, first), func(m *pb.Member) bool { return m.Name == c.learner.Name })
	})
}

// replaceMember promotes and verifies the learner, removes the second voting member, and adds another learner.
func (c *trip) replaceMember(t *testing.T) {
	first := c.Members[0]
	lead(t, first, c.Members) // With auth, old versions promote only through the leader.
	lab.PromoteMember(t, first, idOf(t, c.learner))
	c.Members = c.all()
	c.addAccount(t, first)
	c.verify(t)
	removed := c.Members[1]
	lab.RemoveMember(t, first, idOf(t, removed))
	must(t, removed.Member.Kill()) // It may have exited already.
	c.Members = slices.Delete(c.Members, 1, 2)
	c.addLearner(t)
}

// purgeWALs writes until every voting member has deleted its oldest WAL segment.
func (c *trip) purgeWALs(t *testing.T) {
	var oldest []string
	for _, m := range c.Members {
		segments, err := filepath.Glob(filepath.Join(m.Dir, "member", "wal", "*.wal"))
		must(t, err)
		oldest = append(oldest, segments[0])
	}
	client := lab.Client(t, c.Members[0])
	defer client.Close()
	kind, fillMB := c.Members[0].Kind, 64 // one segment
	if kind == lab.Quoin {
		fillMB *= 2 // It keeps at least two.
	}
	for i := range fillMB + snapshotCount + 10 {
		value := ""
		if i < fillMB {
			value = string(make([]byte, 1<<20))
		}
		// The branch is not taken, so only the WAL grows.
		lab.Succeeding(t, func() (*clientv3.TxnResponse, error) {
			return client.Txn(lab.Context(t)).Else(clientv3.OpPut("filler", value)).Commit()
		})
	}
	for _, m := range c.Members { // They purge at startup, and then only every 30 s.
		m.Kill(t)
	}
	startAll(t, c.Cluster, kind)
	for _, segment := range oldest {
		testkit.WaitFor(t, segment+" is purged", func() bool {
			_, err := os.Stat(segment)
			return os.IsNotExist(err)
		})
	}
}
