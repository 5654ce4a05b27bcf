package raftlog

import (
	"math"
	"math/rand/v2"
	"os"
	"testing"

	. "github.com/onsi/gomega"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"quoin.dev/storage/snap"
)

// filled returns a log of random entries, and the same entries by index.
func filled(t *testing.T, r *rand.Rand, count uint64) (*Log, []*raftpb.Entry) {
	l, all := New(raft.NewMemoryStorage(), t.TempDir(), zap.NewNop()), []*raftpb.Entry{{}}
	for index, term := uint64(1), uint64(1); index <= count; index++ {
		term += uint64(r.IntN(20) / 19)
		data := make([]byte, 1+r.IntN(1<<r.IntN(19)))
		data[0] = byte(index)
		all = append(all, &raftpb.Entry{Index: new(index), Term: new(term), Data: data})
	}
	NewWithT(t).Expect(l.Append(all[1:])).To(Succeed())
	return l, all
}

func TestTrimmedEntriesStayReadable(t *testing.T) {
	w := NewWithT(t)
	r := rand.New(rand.NewPCG(1, 2))
	const count = 400
	l, all := filled(t, r, count)
	for last, keepAfter := uint64(10), uint64(3); last < count; last += r.Uint64N(60) {
		w.Expect(l.Trim(last, keepAfter, math.MaxInt64)).To(Succeed())
		w.Expect(l.MemoryStorage.FirstIndex()).To(Equal(last + 1))
		first, _ := l.FirstIndex()
		w.Expect(first).To(BeNumerically("<=", keepAfter+1))
		w.Expect(l.Entries(first-1, first, 0)).Error().To(Equal(raft.ErrCompacted))
		w.Expect(l.Term(first - 2)).Error().To(Equal(raft.ErrCompacted))
		for lo := first; lo <= last+1; lo++ {
			w.Expect(l.Term(lo - 1)).To(Equal(all[lo-1].GetTerm()))
			hi, maxBytes := lo+1+r.Uint64N(count+1-lo), r.Uint64N(blockBytes)
			entries, err := l.Entries(lo, hi, maxBytes)
			w.Expect(err).NotTo(HaveOccurred())
			w.Expect(len(entries)).To(And(BeNumerically(">", 0), BeNumerically("<=", hi-lo)))
			for i, e := range entries {
				size := uint64(proto.Size(e))
				w.Expect(proto.Equal(e, all[lo+uint64(i)]) && (i == 0 || size <= maxBytes)).To(BeTrue(), "entry %d after %d", i, lo)
				maxBytes -= min(size, maxBytes)
			}
		}
		keepAfter += r.Uint64N(last - keepAfter + 1)
	}
	w.Expect(l.Trim(count, count, math.MaxInt64)).To(Succeed())
	w.Expect(os.ReadDir(l.dir)).To(BeEmpty())
}

func TestFilesAreBounded(t *testing.T) {
	w := NewWithT(t)
	l, _ := filled(t, rand.New(rand.NewPCG(1, 2)), 400)
	for last := uint64(10); last <= 400; last += 10 {
		w.Expect(l.Trim(last, 0, 1<<20)).To(Succeed())
	}
	w.Expect(l.FileBytes()).To(And(BeNumerically(">", 0), BeNumerically("<=", 1<<20)))
	w.Expect(len(must(os.ReadDir(l.dir)))).To(BeNumerically("<", 20))
	l.Close()
	w.Expect(os.ReadDir(l.dir)).To(BeEmpty())
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// In all of these cases the log must not return a wrong entry, or have a gap.
func TestUnusableEntriesCountAsCompacted(t *testing.T) {
	for name, spoil := range map[string]func(*Log) error{
		"damaged file": func(l *Log) error { return os.WriteFile(l.blocks[0].path, make([]byte, l.FileBytes()), 0o600) },
		"restart": func(l *Log) error {
			_, err := must(snap.Open(l.dir, snap.Options{})).RemoveTemporary()
			return err
		},
		"failed write": func(l *Log) error {
			dir := l.dir
			l.dir += "/missing"
			if err := l.Trim(20, 0, math.MaxInt64); err != nil {
				return err
			}
			l.dir = dir
			return l.Trim(30, 0, math.MaxInt64)
		},
		"received snapshot": func(l *Log) error {
			return l.ApplySnapshot(&raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{Index: new(uint64(50)), Term: new(uint64(9))}})
		},
	} {
		w := NewWithT(t)
		l, _ := filled(t, rand.New(rand.NewPCG(1, 2)), 40)
		w.Expect(l.Trim(10, 0, math.MaxInt64)).To(Succeed())
		w.Expect(l.Entries(1, 2, 0)).To(HaveLen(1))
		w.Expect(spoil(l)).To(Succeed())
		w.Expect(l.Entries(1, 2, 0)).Error().To(Equal(raft.ErrCompacted), name)
	}
}
