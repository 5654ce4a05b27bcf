package backup

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"quoin.dev/quoin/e2e/interop/lab"
)

// largeValueBytes is just below the default request limit.
const largeValueBytes = 1536<<10 - 1024

// fastElection lets a single member start sooner.
var fastElection = []string{"--heartbeat-interval=10", "--election-timeout=100"}

// A state is what a member reports about one revision.
type state struct {
	revision          int64
	compacted         int64 // the hash depends on it
	hash              uint32
	permanent, leased string // a line for each key
}

// readState reads a revision, or the current one for 0. The client must have one endpoint.
func readState(ctx context.Context, c *clientv3.Client, revision int64) (state, error) {
	r, err := c.Get(ctx, "", clientv3.WithPrefix(), clientv3.WithRev(revision))
	if err != nil {
		return state{}, err
	}
	if revision == 0 {
		revision = r.Header.Revision
	}
	h, err := c.HashKV(ctx, c.Endpoints()[0], revision)
	if err != nil {
		return state{}, err
	}
	var permanent, leased strings.Builder
	for _, kv := range r.Kvs {
		w := &permanent
		if kv.Lease != 0 {
			w = &leased
		}
		fmt.Fprintf(w, "%q create %d mod %d version %d lease %x value %.8x\n",
			kv.Key, kv.CreateRevision, kv.ModRevision, kv.Version, kv.Lease, sha256.Sum256(kv.Value))
	}
	return state{revision, h.CompactRevision, h.Hash, permanent.String(), leased.String()}, nil
}

func (s state) flag() string { return fmt.Sprint("--revision=", s.revision) }

// A server is a member with a client.
type server struct {
	*lab.Member
	t      *testing.T
	client *clientv3.Client
}

func connect(t *testing.T, m *lab.Member) *server { return &server{m, t, lab.Client(t, m)} }

func startServer(t *testing.T, kind lab.Kind) *server {
	return connect(t, lab.StartOne(t, kind, fastElection...))
}

func (s *server) flag() string { return endpoints(s.Member) }

func (s *server) state(revision int64) state {
	s.t.Helper()
	got, err := readState(lab.Context(s.t), s.client, revision)
	must(s.t, err)
	return got
}

// put writes n new keys with random values, and returns the state after them.
func (s *server) put(n, valueBytes int, options ...clientv3.OpOption) state {
	s.t.Helper()
	for range n {
		_, err := s.client.Put(lab.Context(s.t), rand.Text(), randomValue(valueBytes), options...)
		must(s.t, err)
	}
	return s.state(0)
}

func randomValue(bytes int) string {
	value := make([]byte, bytes)
	rand.Read(value)
	return string(value)
}

func (s *server) compact(revision int64) {
	s.t.Helper()
	_, err := s.client.Compact(lab.Context(s.t), revision, clientv3.WithCompactPhysical())
	must(s.t, err)
}

// expect checks that a restored member has the content and hash of want. Only expiring leases may have added revisions to it.
func (s *server) expect(want state) {
	s.t.Helper()
	now := s.state(0)
	if now.permanent != want.permanent || now.revision != want.revision && len(now.leased) >= len(want.leased) {
		s.t.Fatalf("%s starts with\n%+v\nwant\n%+v", s.Kind, now, want)
	}
	if now.compacted < want.compacted { // increments do not record compactions
		s.compact(want.compacted)
	}
	if got := s.state(want.revision); got != want {
		s.t.Fatalf("%s has\n%+v\nwant\n%+v", s.Kind, got, want)
	}
}

// memberFlags tell a restore which member it creates.
func memberFlags(c *lab.Cluster, m *lab.Member) []string {
	return []string{
		"--data-dir=" + m.Dir, "--name=" + m.Name, "--initial-advertise-peer-urls=" + m.PeerURL,
		"--initial-cluster=" + c.Initial, "--initial-cluster-token=" + lab.Token,
	}
}

// restore replaces the directories of a cluster that is not running.
func (d *destination) restore(c *lab.Cluster, flags ...string) {
	d.t.Helper()
	for _, m := range c.Members {
		must(d.t, os.RemoveAll(m.Dir))
		d.succeeds(slices.Concat([]string{"restore"}, memberFlags(c, m), flags)...)
	}
}

// expectRestore restores a selection without a bump, and starts a member on it.
func (d *destination) expectRestore(kind lab.Kind, want state, selection ...string) {
	d.t.Helper()
	c := lab.PrepareCluster(d.t, 1, fastElection...)
	d.restore(c, append(selection, "--bump-revision=0")...)
	expectDirectory(d.t, c.Members[0], kind, want)
}

// expectFetch is like expectRestore, with fetch and etcdutl.
func (d *destination) expectFetch(kind lab.Kind, want state, selection ...string) {
	d.t.Helper()
	c := lab.PrepareCluster(d.t, 1, fastElection...)
	d.restoreWithEtcdutl(c, selection...)
	expectDirectory(d.t, c.Members[0], kind, want)
}

func (d *destination) restoreWithEtcdutl(c *lab.Cluster, selection ...string) {
	d.t.Helper()
	file, m := d.t.TempDir()+"/snapshot", c.Members[0]
	d.succeeds(append([]string{"fetch", file}, selection...)...)
	must(d.t, os.RemoveAll(m.Dir))
	if out := lab.Run(d.t, "etcdutl", "", append([]string{"snapshot", "restore", file}, memberFlags(c, m)...)...); out.Exit != 0 {
		d.t.Fatalf("etcdutl: %+v", out)
	}
}

func expectDirectory(t *testing.T, m *lab.Member, kind lab.Kind, want state) {
	t.Helper()
	m.Start(t, kind)
	s := connect(t, m)
	defer s.client.Close()
	s.expect(want)
	s.put(1, 10)
	m.Kill(t)
	must(t, os.RemoveAll(m.Dir))
}
