package member

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"go.uber.org/zap"
	"golang.org/x/crypto/bcrypt"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/config"
	"quoin.dev/server/errs"
	"quoin.dev/storage/backend"
	"quoin.dev/storage/mvcc"
	"quoin.dev/storage/state/apply"
	"quoin.dev/storage/state/auth"
	"quoin.dev/storage/state/membership"
)

const (
	// soon bounds the wait for something that must happen.
	soon = 30 * time.Second
	// never is how long a test watches for something that must not happen. It exceeds the longest election timeout.
	never = 3 * time.Second
	// defaultSegments is the size of a WAL segment. The production size would preallocate 128 MB for each member.
	defaultSegments = 256 << 10
)

// simulate runs a test in a synctest bubble, in parallel with others. The bubble's clock advances only while all its goroutines wait, so
// a slow machine causes no timeout. A goroutine that waits for a mutex stops the clock, and so does an endless stream of requests to a
// single member. The test fails if it leaks a goroutine.
func simulate(t *testing.T, test func(*testing.T)) {
	t.Helper()
	t.Parallel()
	synctest.Test(t, test)
}

// runSimulated is simulate for a subtest.
func runSimulated(t *testing.T, name string, test func(*testing.T)) {
	t.Helper()
	t.Run(name, func(t *testing.T) { simulate(t, test) })
}

// memberConfig returns the configuration of a member with a new data directory and production timeouts.
func memberConfig(t testing.TB, name, peerURL string) *config.Config {
	t.Helper()
	u, err := url.Parse(peerURL)
	noError(t, err)
	cfg := config.Default()
	cfg.Name, cfg.DataDir = name, t.TempDir()
	cfg.Cluster.InitialAdvertisePeerURLs = []url.URL{*u}
	cfg.Cluster.InitialCluster = name + "=" + peerURL
	cfg.Security.BcryptCost = uint(bcrypt.MinCost)
	withoutListeners(cfg)
	return cfg
}

// withoutListeners keeps a member from probing its advertised URLs, for which it would use the operating system's network.
func withoutListeners(cfg *config.Config) { cfg.ListenPeerURLs, cfg.ListenClientURLs = nil, nil }

// singleConfig returns the configuration of a single-member cluster. Nothing listens on its peer URL.
func singleConfig(t testing.TB) *config.Config { return memberConfig(t, "m0", "http://127.0.0.1:1") }

// wallClockConfig returns the configuration of a single member outside a bubble. Its requests outlast every wait of the test.
func wallClockConfig(t testing.TB) *config.Config {
	cfg := singleConfig(t)
	cfg.Raft.ElectionTimeout = soon
	return cfg
}

// withDefaults connects a member to the test's network, and fills in the options that are not set. By default a fatal error fails the test.
func withDefaults(t testing.TB, o Options) Options {
	o.Dialer = networkOf(t).Host(o.Config.Cluster.InitialAdvertisePeerURLs[0].Host)
	o.Logger = cmp.Or(o.Logger, zap.NewNop())
	o.WALSegmentBytes = cmp.Or(o.WALSegmentBytes, defaultSegments)
	if o.Fatal == nil {
		o.Fatal = func(err error) {
			if !errors.Is(err, errs.ErrDiffers) { // the member leaves service, and its test restarts it for the repair
				t.Errorf("the member failed: %v", err)
			}
		}
	}
	return o
}

// startWith starts a member, and stops it at the end of the test.
func startWith(t testing.TB, o Options) *Member {
	t.Helper()
	m, err := Start(withDefaults(t, o))
	noError(t, err)
	t.Cleanup(m.Stop)
	return m
}

// startMember is startWith with the default options.
func startMember(t testing.TB, cfg *config.Config) *Member {
	t.Helper()
	return startWith(t, Options{Config: cfg})
}

// startReady starts a member, and waits until it is ready.
func startReady(t testing.TB, cfg *config.Config) *Member {
	t.Helper()
	m := startMember(t, cfg)
	NewWithT(t).Eventually(m.Ready(), soon).Should(BeClosed())
	return m
}

// startError returns the error of a start that must fail.
func startError(t testing.TB, cfg *config.Config) error {
	t.Helper()
	m, err := Start(withDefaults(t, Options{Config: cfg, Fatal: func(error) {}}))
	if err == nil {
		m.Stop()
		t.Fatal("the member started")
	}
	return err
}

// put writes a key. Like a client, it repeats a request that was lost in a leader change.
func (m *Member) put(t testing.TB, key, value string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), soon)
	defer cancel()
	err := errs.ErrTimeoutLeaderFail
	for errors.Is(err, errs.ErrTimeoutLeaderFail) && ctx.Err() == nil {
		_, err = m.Proposer.Propose(ctx, &pb.InternalRaftRequest{Put: &pb.PutRequest{Key: []byte(key), Value: []byte(value)}})
	}
	if err != nil {
		t.Fatalf("put %s: %v", key, err)
	}
}

// tryPut returns the revision of a put, or 0 if it timed out or was lost.
func (m *Member) tryPut(t testing.TB, key string, timeout time.Duration) int64 {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	result, err := m.Proposer.Propose(ctx, &pb.InternalRaftRequest{Put: &pb.PutRequest{Key: []byte(key)}})
	for _, late := range []error{context.DeadlineExceeded, errs.ErrTimeout, errs.ErrTimeoutLeaderFail, errs.ErrTimeoutConnectionLost} {
		if errors.Is(err, late) {
			return 0
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	return result.Response.(*pb.PutResponse).Header.Revision
}

// get reads a key from the local store. It returns "" for a missing key.
func (m *Member) get(t testing.TB, key string) (value string) {
	t.Helper()
	err := m.Store.View(func(s *apply.State) error {
		_, err := s.KV.Range(context.Background(), []byte(key), nil, mvcc.RangeOptions{}, func(kv []byte) error {
			value = string(mvcc.Value(kv))
			return nil
		})
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return value
}

// hash returns the hash of all keys at the current revision.
func (m *Member) hash(t testing.TB) mvcc.HashKV {
	t.Helper()
	var h mvcc.HashKV
	if err := m.Store.View(func(s *apply.State) (err error) {
		h, err = s.KV.HashKV(0)
		return err
	}); err != nil {
		t.Fatal(err)
	}
	return h
}

// walMetadata encodes the IDs in a WAL's header.
func walMetadata(member, cluster uint64) []byte {
	data, err := (&pb.Metadata{NodeID: new(member), ClusterID: new(cluster)}).MarshalVT()
	if err != nil {
		panic(err)
	}
	return data
}

func bodyOf(text string) io.Reader { return strings.NewReader(text) }

func hashJSON(h mvcc.HashKV) string {
	return fmt.Sprintf(`{"header":{"revision":%d},"hash":%d,"compact_revision":%d,"hash_revision":%d}`, h.Revision, h.Hash, h.CompactRevision, h.HashRevision)
}

// promote makes a learner a voter, as root.
func (m *Member) promote(ctx context.Context, id uint64) ([]membership.Member, error) {
	return m.Reconfig.Promote(ctx, auth.Credentials{CommonName: auth.Root}, id)
}

func (m *Member) lastSnapshot() uint64 { return m.Snapshots.Status().LastIndex }

func (m *Member) backend() *backend.Backend {
	_, b := m.Store.Current()
	return b
}

func (m *Member) takingSnapshot() bool { return m.Snapshots.Status().Taking }

func noError(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func soonCtx(t testing.TB) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), soon)
	t.Cleanup(cancel)
	return ctx
}

// repeat calls f in the background until stop is called or the test ends. It pauses between calls, so that the simulated clock advances
// even if f never waits.
func repeat(t testing.TB, f func(n int)) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for n := 0; ctx.Err() == nil; n++ {
			f(n)
			time.Sleep(latency)
		}
	})
	t.Cleanup(running.Wait)
	return func() { cancel(); running.Wait() }
}
