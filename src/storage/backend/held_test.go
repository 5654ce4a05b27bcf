//go:build unix

package backend

import (
	"io"
	"runtime"
	"sync/atomic"
	"testing"

	"github.com/onsi/gomega"
)

func TestSnapshotsGiveUpOnlyFilesThatTheyAloneKeep(t *testing.T) {
	for name, detach := range map[string]func(*testing.T, *Backend){
		"defragmented": func(t *testing.T, b *Backend) {
			_, _, err := b.Defragment(t.Context())
			check(t, err)
		},
		"replaced": func(t *testing.T, b *Backend) { check(t, b.Abandon()) },
	} {
		t.Run(name, func(t *testing.T) {
			w, transfers := gomega.NewWithT(t), new(Transfers)
			b := open(t, Options{Transfers: transfers})
			putRows(b, 1, 3000)
			var readers [3]*Snapshot
			for i := range readers {
				s, err := b.Snapshot()
				check(t, err)
				defer s.Close()
				s.MarkDownload()
				readers[i] = s
			}
			w.Expect(transfers.Held()).To(gomega.BeEmpty())

			detach(t, b)
			w.Expect(io.Copy(io.Discard, readers[0])).To(gomega.Equal(readers[0].Size()))
			held := transfers.Held()
			w.Expect(held).To(gomega.ConsistOf(gomega.And(gomega.HaveField("Bytes", readers[0].Size()), gomega.HaveField("ForPeer", false))))
			held[0].Release()
			for _, s := range readers[1:] {
				w.Expect(io.Copy(io.Discard, s)).Error().To(gomega.MatchError(ErrSpaceNeeded))
			}
			w.Expect(transfers.Held()).To(gomega.BeEmpty())
		})
	}
}

func TestSpilledSnapshotGivesUpItsCopy(t *testing.T) {
	w, transfers := gomega.NewWithT(t), new(Transfers)
	b := open(t, Options{Transfers: transfers, SnapshotSlackBytes: 1})
	putRows(b, 1, 1000)
	s, err := b.Snapshot()
	check(t, err)
	defer s.Close()
	putRows(b, 1001, 2000)
	check(t, b.Flush())
	w.Eventually(transfers.Held, "20s").Should(gomega.ConsistOf(gomega.HaveField("ForPeer", true)))
	transfers.Held()[0].Release()
	w.Expect(io.Copy(io.Discard, s)).Error().To(gomega.MatchError(ErrSpaceNeeded))
}

func TestSnapshotMayNotGrowTheFileOnAFullDisk(t *testing.T) {
	for _, fills := range []bool{false, true} {
		w := gomega.NewWithT(t)
		var full atomic.Bool
		b := open(t, Options{
			RequireSpace: func(int64) bool { return !full.Load() }, FreeBytes: func(string) (int64, error) { return 0, nil },
		})
		putRows(b, 1, 1000)
		s, err := b.Snapshot()
		check(t, err)
		defer s.Close()
		full.Store(fills)
		for from := int64(1001); from < 3000; from += 1000 {
			putRows(b, from, from+999)
			check(t, b.Flush())
		}
		if !fills {
			w.Expect(io.Copy(io.Discard, s)).To(gomega.Equal(s.Size()))
			continue
		}
		w.Eventually(func() error {
			_, err := s.Read(make([]byte, 1))
			return err
		}, "20s").Should(gomega.MatchError(errNoSpace))
	}
}

// bbolt closes a replaced file under a lock that every rollback takes, and waits there for the last reader.
func TestHungSnapshotOfAReplacedFileBlocksNoOther(t *testing.T) {
	w, transfers := gomega.NewWithT(t), new(Transfers)
	b := open(t, Options{Transfers: transfers})
	var readers [2]*Snapshot
	for i := range int64(len(readers)) {
		putRows(b, 1000*i+1, 1000*i+1000)
		s, err := b.Snapshot()
		check(t, err)
		defer s.Close()
		readers[i] = s
	}
	_, _, err := b.Defragment(t.Context())
	check(t, err)
	w.Eventually(func() string {
		stacks := make([]byte, 1<<20)
		return string(stacks[:runtime.Stack(stacks, true)])
	}, "20s").Should(gomega.ContainSubstring("bbolt.(*DB).Close"))

	held, released := transfers.Held(), make(chan struct{})
	go func() {
		_ = readers[0].Close()
		held[0].Release()
		close(released)
	}()
	w.Eventually(released, "10s").Should(gomega.BeClosed())
	w.Expect(io.Copy(io.Discard, readers[1])).Error().To(gomega.MatchError(ErrSpaceNeeded))
}
