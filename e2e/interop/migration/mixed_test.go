package migration

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"quoin.dev/pkg/testkit"
	"quoin.dev/quoin/e2e/interop/lab"
)

// TestMixedCluster lets each kind lead, check the hashes of the other, and send it a snapshot.
func TestMixedCluster(t *testing.T) {
	eachOld(t, func(t *testing.T, old lab.Kind) {
		c := startOld(t, old, 3)
		leader, behind := c.Members[0], c.Members[2]
		for _, kinds := range [][2]lab.Kind{{old, lab.Quoin}, {lab.Quoin, old}} {
			for _, m := range c.Members[:2] { // Whichever of them leads, the snapshot comes from this kind.
				if m.Kind != kinds[0] {
					m.Stop(t)
					m.Start(t, kinds[0])
				}
			}
			lead(t, leader, c.Members)
			behind.Stop(t)
			truncateLog(t, leader)
			startFromSnapshot(t, behind, kinds[1])
			lead(t, leader, c.Members)
			compactAtTombstones(t, leader)
			expectHealthy(t, c.Members...)
		}
		if err := finalize(t, leader); status.Code(err) != codes.FailedPrecondition {
			t.Fatalf("finalizing with a member of %s returned %v, want FailedPrecondition", old, err)
		}
		awaitVersion(t, clusterVersions[old], c.Members...)
	}, lab.Etcd35)
}

// TestEmptyMemberJoins adds quoin to an old cluster, and old etcd to a held one.
func TestEmptyMemberJoins(t *testing.T) {
	eachOld(t, func(t *testing.T, old lab.Kind) {
		for _, source := range []string{"log", "snapshot"} {
			for _, kinds := range [][2]lab.Kind{{old, lab.Quoin}, {lab.Quoin, old}} {
				t.Run(fmt.Sprint(kinds[1], "-from-", source), func(t *testing.T) {
					c := startOld(t, old, 1)
					first, added := c.Members[0], c.Newcomer(t, oldFlags(old)...)
					first.Stop(t)
					first.Start(t, kinds[0])
					put(t, first, "before")
					id := lab.AddMember(t, first, added, true)
					if source == "snapshot" {
						truncateLog(t, first)
					}
					added.StartLearner(t, kinds[1])
					lab.PromoteMember(t, first, id)
					if source == "snapshot" {
						added.AwaitLog(t, appliedSnapshot)
					}
					expectHealthy(t, first, added)
					lead(t, added, []*lab.Member{first, added})
					expectHealthy(t, first, added)
					awaitVersion(t, clusterVersions[old], first, added)
				})
			}
		}
	}, lab.Etcd34)
}

const appliedSnapshot = "applied snapshot"

// truncateLog writes more entries than a leader keeps for its followers. Not every old version has a flag for that number.
func truncateLog(t *testing.T, m *lab.Member) {
	const writers, entries = 100, 5000 + 5*snapshotCount
	c, ctx := lab.Client(t, m), lab.Context(t)
	defer c.Close()
	var group sync.WaitGroup
	for writer := range writers {
		group.Go(func() {
			for done := 0; done < entries/writers && ctx.Err() == nil; {
				if _, err := c.Put(ctx, fmt.Sprint("filler/", writer), ""); err == nil {
					done++
				}
			}
		})
	}
	group.Wait()
	must(t, ctx.Err())
}

// startFromSnapshot expects m to install a snapshot, and to start from it again after a kill.
func startFromSnapshot(t *testing.T, m *lab.Member, kind lab.Kind) {
	before := m.LogCount(appliedSnapshot)
	m.Start(t, kind)
	testkit.WaitFor(t, fmt.Sprintf("%s (%s) installs a snapshot", m.Name, kind), func() bool {
		return m.LogCount(appliedSnapshot) != before
	})
	m.Kill(t)
	m.Start(t, kind)
}

// compactAtTombstones runs the compactions that old patch releases hash differently, and leaves the corruption checks time to see each.
func compactAtTombstones(t *testing.T, m *lab.Member) {
	c, ctx := lab.Client(t, m), lab.Context(t)
	defer c.Close()
	for _, prefix := range []string{"a/1", "a/", "", "missing"} {
		for _, key := range []string{"a/1", "a/2", "b"} {
			put(t, m, key)
		}
		deleted := lab.Succeeding(t, func() (*clientv3.DeleteResponse, error) { return c.Delete(ctx, prefix, clientv3.WithPrefix()) })
		put(t, m, "b") // Without a live key, the hash of etcd changes while it compacts.
		ok(t)(c.Compact(ctx, deleted.Header.Revision, clientv3.WithCompactPhysical()))
		time.Sleep(2 * time.Second)
	}
}

// TestHoldOf36IsOptIn expects a cluster from etcd 3.6 to keep its version only while a member asks for that.
func TestHoldOf36IsOptIn(t *testing.T) {
	t.Parallel()
	start := func(t *testing.T, flags ...string) *lab.Cluster {
		t.Parallel()
		c := lab.StartCluster(t, slices.Repeat([]lab.Kind{lab.Etcd36}, 3)...)
		awaitVersion(t, clusterVersions[lab.Etcd36], c.Members...)
		for _, m := range c.Members {
			m.Stop(t)
			m.Start(t, lab.Quoin, flags...)
			flags = nil // One member is enough.
		}
		return c
	}
	t.Run("default", func(t *testing.T) { awaitVersion(t, finalVersion, start(t).Members...) })
	t.Run("held", func(t *testing.T) {
		c := start(t, "--hold-cluster-version")
		leader, other := c.Members[1], c.Members[2]
		lead(t, leader, c.Members)
		time.Sleep(6 * time.Second) // A leader reconsiders the version every 4 s.
		awaitVersion(t, clusterVersions[lab.Etcd36], c.Members...)
		for _, kind := range []lab.Kind{lab.Etcd36, lab.Quoin} {
			other.Kill(t)
			other.Start(t, kind)
			expectHealthy(t, c.Members...)
		}
		must(t, finalize(t, other))
		awaitVersion(t, finalVersion, c.Members...)
	})
}
