package backup

import (
	"errors"
	"maps"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"quoin.dev/pkg/testkit"
	"quoin.dev/quoin/e2e/interop/lab"
)

// etcd#16028, etcd#16029, website#818: a client that has seen later revisions must be told to list again.
func TestClusterRestoreUnderWatcher(t *testing.T) {
	t.Parallel()
	c, d := lab.StartCluster(t, lab.Quoin, lab.Quoin, lab.Quoin), newDestination(t, inS3)
	s := connect(t, c.Members[0])
	tool := d.run(endpoints(c.Members...))
	d.awaitVerified(1)
	want := s.put(5, 100)
	seen := tool.awaitStored(s.put(5, 100))
	watch := lab.Client(t, c.Members...).Watch(lab.Context(t), "", clientv3.WithPrefix(), clientv3.WithRev(seen.revision))
	if r := <-watch; len(r.Events) != 1 {
		t.Fatalf("the watcher got %+v", r)
	}

	for _, m := range c.Members {
		m.Kill(t)
	}
	d.restore(c, want.flag())
	c.Start(t, lab.Quoin, lab.Etcd, lab.Quoin)
	for _, m := range c.Members {
		if got := connect(t, m).state(0); got.permanent != want.permanent || got.revision < want.revision+1e9 {
			t.Fatalf("%s has\n%+v\nwant a higher revision of\n%+v", m.Name, got, want)
		}
	}
	if r := <-watch; !errors.Is(r.Err(), rpctypes.ErrCompacted) {
		t.Errorf("the watcher got %+v, want a compaction", r)
	}

	// litestream#781: the tool goes on with the restored cluster.
	latest := tool.awaitStored(s.put(5, 100))
	for _, m := range c.Members {
		connect(t, m).expect(latest)
	}
	testkit.WaitFor(t, "the new timeline's verification", func() bool { return len(d.expectNoFailedVerification()) > 1 })
	tool.kill()
	d.expectRestore(lab.Quoin, latest)
}

// ebr#1045: leases that have expired since do not shift revisions. They expire again in the restored cluster.
func TestCopyOlderThanItsLeases(t *testing.T) {
	t.Parallel()
	s, d := startServer(t, lab.Quoin), newDestination(t, inDirectory)
	putLeased := func(ttl int64) (clientv3.LeaseID, state) {
		lease, err := s.client.Grant(lab.Context(t), ttl)
		must(t, err)
		_, err = s.client.KeepAlive(t.Context(), lease.ID)
		must(t, err)
		return lease.ID, s.put(2, 100, clientv3.WithLease(lease.ID))
	}
	putLeased(3)
	tool := d.run(s.flag())
	d.awaitVerified(1)
	putLeased(3)
	long, leased := putLeased(3600)
	tool.awaitStored(leased)
	expire := func(s *server) {
		r, err := s.client.TimeToLive(lab.Context(t), long, clientv3.WithAttachedKeys())
		if err != nil || r.GrantedTTL != 3600 || len(r.Keys) != 2 {
			t.Fatalf("the long lease: %+v, %v", r, err)
		}
		testkit.WaitFor(t, "the short leases to expire", func() bool { return s.state(0).revision == leased.revision+2 })
	}
	s.client.Close()
	s = connect(t, s.Member)
	expire(s)
	d.expectRestore(lab.Quoin, tool.awaitStored(s.put(1, 100)))
	d.expectCopies(1)

	c := lab.PrepareCluster(t, 1, fastElection...)
	d.restore(c, leased.flag(), "--bump-revision=0")
	c.Start(t, lab.Etcd)
	restored := connect(t, c.Members[0])
	restored.expect(leased)
	expire(restored)
}

func TestRestoreAtTime(t *testing.T) {
	t.Parallel()
	flag := func(at time.Time) string { return "--at=" + at.Format(time.RFC3339Nano) }
	s, d, began := startServer(t, lab.Quoin), newDestination(t, inDirectory), time.Now()
	tool := d.run(s.flag())
	d.awaitVerified(1)
	states := map[string]state{}
	for range 3 {
		stored := tool.awaitStored(s.put(3, 100))
		at := time.Now().Add(time.Millisecond) // the resolution of stored times
		states[flag(at)] = stored
		testkit.WaitFor(t, "the clock", func() bool { return time.Since(at) > time.Millisecond })
	}
	tool.awaitStored(s.put(3, 100))
	d.succeeds("once", s.flag())
	for at, want := range states {
		d.expectRestore(lab.Quoin, want, at)
	}
	d.fails("no full copy taken at or before", "restore", flag(began.Add(-time.Second)), "--data-dir", t.TempDir())
}

// rqlite#1561: a restore refuses a directory with data, whether its member runs or not.
func TestExistingDataIsNotOverwritten(t *testing.T) {
	t.Parallel()
	s, d := startServer(t, lab.Quoin), newDestination(t, inDirectory)
	d.succeeds("once", s.flag())
	want := s.put(5, 100)
	d.fails("not empty", "restore", "--data-dir", s.Dir)
	s.Stop(t)
	before := checksums(t, s.Dir)
	d.fails("not empty", "restore", "--data-dir", s.Dir)
	d.fails("not empty|exists", "restore", "--data-dir", t.TempDir(), "--wal-dir", s.Dir+"/member/wal")
	d.fails("exists", "fetch", s.DB())
	if !maps.Equal(before, checksums(t, s.Dir)) {
		t.Error("the data directory has changed")
	}
	s.Start(t, lab.Quoin)
	s.expect(want)
}
