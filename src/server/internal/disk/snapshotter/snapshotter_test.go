package snapshotter

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/base/stopper"
	"quoin.dev/server/internal/disk/store/storetest"
	"quoin.dev/server/internal/safety/health"
)

func TestLogIsKeptDuringAndAfterATransfer(t *testing.T) {
	w := NewWithT(t)
	sent := make(chan io.ReadCloser, 1)
	s := &Snapshotter{
		Config: config.Default(), Stopper: stopper.New(), Store: storetest.Open(t), Health: health.New(zap.NewNop()),
		Transmit: func(_ *raftpb.Message, db io.ReadCloser, _ int64) { sent <- db },
	}
	s.Send(new(raftpb.Message))
	var db io.ReadCloser
	w.Eventually(sent, "30s").Should(Receive(&db))
	_, err := io.ReadFull(db, make([]byte, 100))
	w.Expect(err).NotTo(HaveOccurred())
	now := time.Now()
	w.Expect(s.mayCompactLog(now.Add(time.Hour))).To(BeFalse())
	w.Expect(db.Close()).To(Succeed(), "in the middle of the transfer")
	w.Expect(s.mayCompactLog(now)).To(BeFalse())
	w.Expect(s.mayCompactLog(now.Add(time.Hour))).To(BeTrue())
}

// laggingRaft knows that entries are applied only up to an index.
type laggingRaft struct {
	Node
	applied uint64
}

// withLog returns a Snapshotter with an empty log and ample memory.
func withLog(t *testing.T) *Snapshotter {
	return &Snapshotter{
		Config: config.Default(), Log: raft.NewMemoryStorage(), Store: storetest.Open(t),
		AfterBytes: 256 << 20, CatchupBytes: 1 << 30,
	}
}

func (r laggingRaft) Applied() uint64 { return r.applied }

// Raft learns late what was applied, and panics in an election if the log was compacted beyond that.
func TestLogIsNotCompactedBeyondRaftsAppliedIndex(t *testing.T) {
	w := NewWithT(t)
	s := withLog(t)
	s.Config.Raft.SnapshotCatchupEntries = 2
	for i := range uint64(10) {
		w.Expect(s.Log.Append([]*raftpb.Entry{{Index: new(i + 1), Term: new(uint64(1))}})).To(Succeed())
	}
	for _, c := range []struct{ applied, first uint64 }{{5, 6}, {10, 9}} {
		s.Node = laggingRaft{applied: c.applied}
		w.Expect(s.compactLog(&raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{Index: new(uint64(10))}})).To(Succeed())
		w.Expect(s.Log.FirstIndex()).To(Equal(c.first))
	}
}

func TestLogOfLargeEntriesIsLimitedBySize(t *testing.T) {
	w := NewWithT(t)
	const entries = 1000
	s := withLog(t)
	s.Node = laggingRaft{applied: entries}
	value := make([]byte, 1<<20)
	for i := range uint64(entries) {
		w.Expect(s.due()).To(Equal(i >= 256), "after %d MiB", i)
		batch := []*raftpb.Entry{{Index: new(i + 1), Term: new(uint64(1)), Data: value}}
		w.Expect(s.Log.Append(batch)).To(Succeed())
		s.Count(batch)
	}
	for _, c := range []struct{ catchup, kept uint64 }{{100_000, entries - 1}, {5000, 244}, {100, 100}} {
		s.Config.Raft.SnapshotCatchupEntries = c.catchup
		w.Expect(s.compactLog(&raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{Index: new(uint64(entries))}})).To(Succeed())
		w.Expect(s.Log.FirstIndex()).To(Equal(entries - c.kept + 1))
	}
}

func TestEntriesBeyondTheMemoryAreLeftToTheWAL(t *testing.T) {
	const entries, inMemory = 100, 10
	value := make([]byte, 1000-entryOverheadBytes)
	for sending, c := range []struct {
		oldest           uint64
		maxBytes, copies int64
	}{{50, 256_000_000, 1}, {5, minTransferBytes, 0}} {
		w := NewWithT(t)
		s := withLog(t)
		s.Config.Raft.SnapshotCatchupEntries, s.CatchupBytes, s.SegmentBytes = 50, inMemory*1000, 64e6
		s.Node = laggingRaft{applied: entries}
		s.Reset(5, s.Store.Cluster())
		for range sending {
			s.transfers.begin(5)
		}
		for i := range uint64(entries) {
			w.Expect(s.Log.Append([]*raftpb.Entry{{Index: new(i + 1), Term: new(uint64(1)), Data: value}})).To(Succeed())
		}
		w.Expect(s.trimLog(entries)).To(Succeed())
		w.Expect(s.Log.FirstIndex()).To(BeEquivalentTo(entries - inMemory + 1))
		w.Expect(s.LogBytes()).To(Equal(s.CatchupBytes))
		for _, throttles := range []bool{false, true} {
			w.Expect(s.MaxCatchupBytes(c.oldest, throttles)).To(Equal(c.maxBytes + s.AfterBytes))
			w.Expect(s.MaxCatchupBytes(c.oldest-1, throttles)).To(BeNumerically("<=", 0))
		}
		maxBytes, freeBytes := s.WALLimits()
		w.Expect(maxBytes).To(Equal(c.maxBytes))
		w.Expect(freeBytes).To(Equal(reserveBytes + c.copies*s.Store.SizeAhead()))
	}
}

func TestApplyWaitsForASlowSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewWithT(t)
		s, saved := &Snapshotter{Stopper: stopper.New(), AfterBytes: 2 * entryOverheadBytes}, make(chan struct{})
		s.saved.Store(&saved)
		go func() {
			for range 5 {
				s.Count([]*raftpb.Entry{{}})
			}
		}()
		synctest.Wait()
		w.Expect(s.LogBytes()).To(Equal(s.AfterBytes))
		close(saved)
		synctest.Wait()
		w.Expect(s.LogBytes()).To(BeEquivalentTo(5 * entryOverheadBytes))
	})
}
