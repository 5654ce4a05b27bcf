package member

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	. "github.com/onsi/gomega"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/errs"
	"quoin.dev/server/internal/data/store"
	"quoin.dev/storage/mvcc"
	"quoin.dev/storage/state/apply"
)

// fragment writes many revisions of some keys, compacts them, and returns the hash.
func fragment(t *testing.T, m *Member) mvcc.HashKV {
	t.Helper()
	w := NewWithT(t)
	var wg sync.WaitGroup
	for i := range 16 {
		wg.Go(func() {
			for range 60 {
				m.put(t, fmt.Sprint("key", i), strings.Repeat("v", 4<<10))
			}
		})
	}
	wg.Wait()
	w.Expect(m.backend().Flush()).To(Succeed(), "what is compacted before it is written would never be in the file")
	now, err := m.Store.Revision()
	w.Expect(err).NotTo(HaveOccurred())
	result, err := m.Proposer.Propose(t.Context(), &pb.InternalRaftRequest{Compaction: &pb.CompactionRequest{Revision: now, Physical: true}})
	w.Expect(err).NotTo(HaveOccurred())
	w.Eventually(result.Physical, soon).Should(BeClosed())
	m.put(t, "key0", "last") // the hash at the compacted revision predates the compaction
	return m.hash(t)
}

func TestDefragmentWhileServing(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		m := startReady(t, singleConfig(t))
		before := fragment(t, m)
		size := m.Status().DBSize
		w.Expect(m.Defragment(t.Context())).To(Succeed())
		w.Expect(m.Status().DBSize).To(BeNumerically("<", size/2))
		w.Expect(m.hash(t).Hash).To(Equal(before.Hash))
		m.put(t, "key1", "new")
		m.Stop()
		w.Expect(m.Defragment(t.Context())).To(MatchError(errs.ErrStopped))
		m = startReady(t, m.Config)
		w.Expect(m.get(t, "key1")).To(Equal("new"))
	})
}

// A client's deadline is usually too short for a defragmentation.
func TestDefragmentContinuesAfterCancellation(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		m := startReady(t, singleConfig(t))
		fragment(t, m)
		size := m.Status().DBSize
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if err := m.Defragment(ctx); err != nil { // it may finish before it sees the cancellation
			w.Expect(err).To(MatchError(context.Canceled))
		}
		w.Eventually(func() int64 { return m.Status().DBSize }, soon).Should(BeNumerically("<", size/2))
	})
}

// etcd#20271, etcd#20553: a received snapshot may replace the database at any point of a defragmentation. Concurrent hash requests succeed.
//
// This test uses the wall clock: its loops must overlap the installation without pauses, which would stop simulated time.
func TestInstallDuringDefragmentation(t *testing.T) {
	t.Parallel()
	w := NewWithT(t)
	m := startIdle(t, wallClockConfig(t))
	fragment(t, m)
	stop := make(chan struct{})
	var others sync.WaitGroup
	for _, f := range []func() error{
		func() error {
			if err := m.Defragment(context.Background()); err != store.ErrReplaced {
				return err
			}
			return nil
		},
		func() error { _, err := m.Store.HashKV(0); return err },
		func() error { _, _, err := m.Store.Hash(); return err },
		func() error {
			db, err := m.Snapshots.OpenDatabase()
			if err != nil {
				return err
			}
			return db.Close()
		},
	} {
		others.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
				}
				if err := f(); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	want := m.hash(t)
	for range 15 {
		snapshot := receiveOwnSnapshot(t, m)
		w.Expect(m.install(t, snapshot)).To(Succeed())
		w.Expect(m.hash(t).Hash).To(Equal(want.Hash))
		w.Eventually(func() []string {
			names, err := filepath.Glob(filepath.Join(m.Config.SnapDir(), "db.tmp.*"))
			w.Expect(err).NotTo(HaveOccurred())
			return names
		}, soon).Should(Or(BeEmpty(), HaveLen(1)), "at most that of the defragmentation under way")
	}
	close(stop)
	others.Wait()
	m.Stop()
	names, err := filepath.Glob(filepath.Join(m.Config.SnapDir(), "db.tmp.*"))
	w.Expect(err).NotTo(HaveOccurred())
	w.Expect(names).To(BeEmpty())
	m = startReady(t, m.Config)
	w.Expect(m.hash(t).Hash).To(Equal(want.Hash))
}

// Hashing a large store takes minutes, so closing the store cancels it.
func TestHashDoesNotBlockAnInstall(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		m := startIdle(t, singleConfig(t))
		w.Expect(m.Store.View(func(s *apply.State) error {
			s.KV.Close()
			_, err := s.KV.HashKV(0)
			w.Expect(err).To(MatchError(mvcc.ErrClosed))
			return nil
		})).To(Succeed())
		hashed := make(chan error, 1)
		go func() {
			_, err := m.Store.HashKV(0)
			hashed <- err
		}()
		w.Eventually(hashed, soon).Should(Receive(MatchError(errs.ErrStopped)), "nothing has replaced the state that was closed")
	})
}

func TestDefragmentAtStart(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		cfg := singleConfig(t)
		m := startReady(t, cfg)
		fragment(t, m)
		status := m.Status()
		w.Eventually(func() int64 { status = m.Status(); return status.DBSize - status.DBSizeInUse }, soon).Should(BeNumerically(">", 1<<20))
		m.Stop()
		startWith := func(threshold uint) (*Member, string) {
			core, logs := observer.New(zap.InfoLevel)
			cfg.Storage.DefragThresholdMiB = threshold
			m := startWith(t, Options{Config: cfg, Logger: zap.New(core)})
			var text bytes.Buffer
			for _, e := range logs.All() {
				fmt.Fprintln(&text, e.Message)
			}
			return m, text.String()
		}
		m, log := startWith(1000)
		w.Expect(log).To(ContainSubstring("Skipping defragmentation"))
		w.Expect(m.Status().DBSize).To(BeNumerically(">=", status.DBSize))
		m.Stop()
		// The temporary file of an interrupted defragmentation is removed first.
		leftover := filepath.Join(cfg.SnapDir(), "db.tmp.0123456789abcdef")
		w.Expect(os.WriteFile(leftover, make([]byte, 100), 0o600)).To(Succeed())
		m, log = startWith(1)
		w.Expect(log).To(ContainSubstring("finished defragmenting the database"))
		w.Expect(leftover).NotTo(BeAnExistingFile())
		w.Expect(m.Status().DBSize).To(BeNumerically("<", status.DBSize/2))
		w.Eventually(m.Ready(), soon).Should(BeClosed())
		w.Expect(m.get(t, "key3")).NotTo(BeEmpty())
	})
}
