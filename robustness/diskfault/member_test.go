//go:build linux

package diskfault

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"go.uber.org/zap"

	"quoin.dev/client"
	"quoin.dev/pkg/testkit"

	"quoin.dev/quoin/internal/build"
	"quoin.dev/quoin/internal/launch"
	"quoin.dev/quoin/robustness/internal/filefault"
)

// repeats returns the number of iterations for a randomized test. QUOIN_LAB_REPEATS overrides the default.
func repeats(fallback int) int {
	if n, err := strconv.Atoi(os.Getenv("QUOIN_LAB_REPEATS")); err == nil {
		return n
	}
	return fallback
}

// newMember prepares a single-member cluster with the given data directory, and does not start it.
func newMember(t *testing.T, dir string, flags ...string) *launch.Member {
	t.Helper()
	binary, err := build.UnderTest(t.Context(), build.Server)
	must(t, err)
	m, err := launch.New(t.Context(), "m0", binary, t.TempDir(), "http")
	must(t, err)
	t.Cleanup(func() { must(t, m.Kill()) })
	m.Dir, m.Flags = dir, flags
	launch.Bootstrap(m)
	return m
}

// startTimeout is generous, because a member that restarts on a busy machine may have to scan and copy a WAL segment.
const startTimeout = 2 * time.Minute

func startMember(m *launch.Member) error {
	ctx, cancel := context.WithTimeout(context.Background(), startTimeout)
	defer cancel()
	return launch.Start(ctx, m)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// load puts keys from several clients, and records the acknowledged ones. The mutex guards the map.
type load struct {
	member *launch.Member
	mu     sync.Mutex
	next   [8]int // next key number of each client; only that client uses it
	acked  map[string]bool
}

func (l *load) connect(t *testing.T) *client.Client {
	t.Helper()
	c, err := client.New(client.Config{Endpoints: []string{l.member.ClientURL}, DialTimeout: time.Minute, Logger: zap.NewNop()})
	must(t, err)
	return c
}

// start puts keys until the returned function is called.
func (l *load) start(t *testing.T) (stop func()) {
	t.Helper()
	c := l.connect(t)
	ctx, cancel := context.WithCancel(context.Background())
	var done sync.WaitGroup
	for i := range l.next {
		done.Go(func() {
			for ; ctx.Err() == nil; l.next[i]++ {
				key := fmt.Sprintf("%d/%05d", i, l.next[i])
				if _, err := c.Put(ctx, key, strings.Repeat("v", 1+l.next[i]*7919%3000)); err != nil {
					continue
				}
				l.mu.Lock()
				l.acked[key] = true
				l.mu.Unlock()
			}
		})
	}
	return func() {
		cancel()
		done.Wait()
		_ = c.Close()
	}
}

func (l *load) count() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.acked)
}

// missing returns the acknowledged keys that the member does not have.
func (l *load) missing(t *testing.T) (keys []string) {
	t.Helper()
	c := l.connect(t)
	defer c.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	r, err := c.Get(ctx, "", client.WithPrefix(), client.WithKeysOnly())
	must(t, err)
	present := map[string]bool{}
	for _, kv := range r.Kvs {
		present[string(kv.Key)] = true
	}
	for key := range l.acked {
		if !present[key] {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}

// etcd#14140, etcd#15069: the power fails during a sync, and all or part of the unsynced data is lost.
func TestMemberKeepsWhatItAcknowledgedThroughPowerCuts(t *testing.T) {
	for _, loss := range []Loss{{}, {Keep: KeepPrefix, Torn: true}, {Keep: KeepAny}} {
		t.Run(fmt.Sprintf("%+v", loss), func(t *testing.T) {
			t.Parallel()
			d, mountpoint, _ := mount(t, Options{})
			rng := rand.New(rand.NewPCG(1, uint64(loss.Keep)))
			m := newMember(t, filepath.Join(mountpoint, "m"), "--snapshot-count=100")
			l := &load{member: m, acked: map[string]bool{}}
			var all Cut
			must(t, startMember(m))
			for range repeats(2) {
				before := l.count()
				stop := l.start(t)
				testkit.WaitFor(t, "some puts", func() bool { return l.count() > before+20 })
				id := d.Set(Rule{Op: Fsync, Freeze: true, After: rng.IntN(40)})
				testkit.WaitFor(t, "a sync that waits", func() bool { return d.Bit(id) > 0 })
				must(t, m.Kill())
				stop()
				d.Clear(id)
				cut, err := d.PowerCut(rng, loss)
				must(t, err)
				all.Writes += cut.Writes
				must(t, startMember(m))
				if lost := l.missing(t); len(lost) > 0 {
					t.Fatalf("%s; of %d keys that were acknowledged these are gone: %q", cut, l.count(), lost)
				}
			}
			must(t, m.Stop())
			if all.Writes == 0 && loss.Keep == KeepNothing { // the other modes may keep everything
				t.Error("no cut has lost anything")
			}
			t.Logf("%d keys acknowledged, %d writes lost", l.count(), all.Writes)
		})
	}
}

// etcd#16596: the power fails during the first start, before any write was acknowledged. The second start must bootstrap the cluster.
func TestMemberStartsAfterAPowerCutOnItsFirstStart(t *testing.T) {
	d, mountpoint, _ := mount(t, Options{})
	rng := rand.New(rand.NewPCG(1, 1))
	losses := []Loss{{}, {Keep: KeepPrefix, Torn: true}, {Keep: KeepAny}}
	ops := []Op{Write, Fsync, FsyncDir, Rename, Create, Allocate}
	hits := 0
	for i := range repeats(3) {
		loss, op, after := losses[i%3], ops[rng.IntN(len(ops))], rng.IntN(6)
		m := newMember(t, filepath.Join(mountpoint, fmt.Sprint("m", i)))
		id := d.Set(Rule{Op: op, Freeze: true, After: after})
		must(t, m.Launch(t.Context()))
		testkit.WaitFor(t, "a call that waits, or a member that is ready", func() bool {
			return d.Bit(id) > 0 || strings.Contains(m.Log(), launch.ReadyLine)
		})
		must(t, m.Kill())
		hits += d.Bit(id)
		d.Clear(id)
		cut, err := d.PowerCut(rng, loss)
		must(t, err)
		if err := startMember(m); err != nil {
			t.Fatalf("power cut at %s %d (%s): %v", op, after+1, cut, err)
		}
		must(t, m.Stop())
	}
	if hits == 0 {
		t.Error("the power never went before the member was ready")
	}
}

// etcd#11918, etcd#11924, etcd#11220: damage to data at rest is either detected and reported, or has no effect.
func TestMemberFindsDamage(t *testing.T) {
	_, mountpoint, backing := mount(t, Options{})
	rng := rand.New(rand.NewPCG(1, 1))
	m := newMember(t, filepath.Join(mountpoint, "whole"), "--snapshot-count=50")
	l := &load{member: m, acked: map[string]bool{}}
	must(t, startMember(m))
	stop := l.start(t)
	testkit.WaitFor(t, "puts", func() bool { return l.count() > 200 })
	stop()
	must(t, m.Stop())
	targets := []struct {
		file filefault.File
		kind filefault.Kind
	}{
		{filefault.WAL, filefault.FlipBit}, {filefault.Snapshot, filefault.FlipBit}, {filefault.Database, filefault.FlipBit},
		{filefault.WAL, filefault.ZeroTail}, {filefault.WAL, filefault.Truncate},
	}
	for i := range repeats(len(targets)) {
		target, name := targets[i%len(targets)], fmt.Sprint("copy", i)
		must(t, os.CopyFS(filepath.Join(backing, name), os.DirFS(filepath.Join(backing, "whole"))))
		spec := filefault.Spec{Files: []filefault.File{target.file}, Kinds: []filefault.Kind{target.kind}}
		damage, err := filefault.Open(filepath.Join(backing, name)).Inject(rng, spec)
		must(t, err)
		m.Dir = filepath.Join(mountpoint, name)
		if err := startMember(m); err != nil {
			if m.Running() || m.ExitCode() != 1 || strings.Contains(m.Log(), "goroutine ") || !strings.Contains(m.Log(), filepath.Base(damage.Path)) {
				t.Errorf("%s: expected an end that names the file: %v", damage, err)
			}
			continue
		}
		if lost := l.missing(t); len(lost) > 0 {
			t.Errorf("%s: it serves, and of %d keys %d are gone", damage, l.count(), len(lost))
		}
		must(t, m.Stop())
		must(t, os.RemoveAll(filepath.Join(backing, name)))
	}
}

// A sync fails, and its data does not reach the disk but stays visible in the page cache. The member exits, and after a restart it must not
// assume that what it reads is durable. Then the power fails.
func TestMemberKeepsWhatItAcknowledgedAfterAFailedSync(t *testing.T) {
	for _, file := range []string{"*.wal", "db"} {
		t.Run(file, func(t *testing.T) {
			t.Parallel()
			d, mountpoint, _ := mount(t, Options{})
			rng := rand.New(rand.NewPCG(1, 1))
			m := newMember(t, filepath.Join(mountpoint, "m"), "--snapshot-count=100", "--backend-batch-interval=100ms")
			l := &load{member: m, acked: map[string]bool{}}
			must(t, startMember(m))
			for range repeats(1) {
				before := l.count()
				stop := l.start(t)
				testkit.WaitFor(t, "some puts", func() bool { return l.count() > before+20 })
				id := d.Set(Rule{Op: Fsync, Path: file, Err: syscall.EIO, Drop: true, Times: 1, After: rng.IntN(10)})
				testkit.WaitFor(t, "an end of the member", func() bool { return !m.Running() })
				stop()
				d.Clear(id)
				id = d.Set(Rule{Op: Fsync, Path: file, Freeze: true, After: rng.IntN(20)})
				must(t, m.Launch(t.Context()))
				stop = l.start(t)
				testkit.WaitFor(t, "a sync that waits", func() bool { return d.Bit(id) > 0 })
				must(t, m.Kill())
				stop()
				d.Clear(id)
				cut, err := d.PowerCut(rng, Loss{})
				must(t, err)
				must(t, startMember(m))
				if lost := l.missing(t); len(lost) > 0 {
					t.Fatalf("%s; of %d keys that were acknowledged these are gone: %q", cut, l.count(), lost)
				}
			}
			must(t, m.Stop())
		})
	}
}
