package backend

import (
	"bytes"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/onsi/gomega"
)

// TestDefragmentedSize: whatever the values weigh, the file is hardly longer than what is in use, and that is hardly more than the
// rows.
func TestDefragmentedSize(t *testing.T) {
	const elementBytes = 16 // of a row in bbolt's page
	for name, sizes := range map[string][]int{
		"empty": {0}, "small": {10, 150, 300}, "half a page": {2000, 2100, 2200}, "over a page": {4000, 5000, 6000},
		"many pages": {10_000, 33_000, 60_000}, "megabytes": {1 << 20, 3 << 19}, "mostly small": append(slices.Repeat([]int{50}, 49), 700_000),
	} {
		t.Run(name, func(t *testing.T) {
			w := gomega.NewWithT(t)
			r := rand.New(rand.NewPCG(3, 4))
			b := open(t, Options{BatchInterval: time.Millisecond})
			value, total, rev := bytes.Repeat([]byte("value"), 1<<19), 0, int64(0)
			put := func() {
				rev++
				n := sizes[r.IntN(len(sizes))]
				total += n + 2*elementBytes + RevisionKeyBytes
				b.PutRevision(Revision{Main: rev}, false, value[:n])
				b.Commit(Applied{Index: uint64(rev), Term: 1})
			}
			for rev < 3 || total < 6<<20 && rev < 5000 {
				put()
				if rev%100 == 0 || total>>20 > int(rev) {
					check(t, b.Flush())
				}
			}
			check(t, b.Flush())
			_, after, err := b.Defragment(t.Context())
			check(t, err)
			w.Expect(after.Bytes).To(gomega.BeNumerically("<=", after.InUseBytes+after.InUseBytes/20+8*int64(os.Getpagesize())))
			w.Expect(after.Bytes).To(gomega.BeNumerically("<=", total+total/5+16*os.Getpagesize()))
			info, err := os.Stat(b.o.Path)
			check(t, err)
			if replacesOpenFile { // else the file is as long as its map
				w.Expect(info.Size()).To(gomega.Equal(after.Bytes))
			}

			ended, writes, enough := make(chan struct{}), 0, 3*total
			var beside FileSize
			go func() {
				defer close(ended)
				_, beside, err = b.Defragment(t.Context())
			}()
			for running := true; running && total < enough; writes++ {
				select {
				case <-ended:
					running = false
				default:
					put()
				}
			}
			<-ended
			check(t, err)
			// The last batches went through bbolt, which rewrites up to four rows in order to add one. The pages that a commit frees are
			// reused only by the second commit after it.
			rewritten := int64(2 * 5 * slices.Max(sizes))
			w.Expect(beside.Bytes).To(gomega.BeNumerically("<=", beside.InUseBytes*5/4+rewritten+256<<10), "beside %d writes", writes)
			check(t, b.Flush())
			want := hashOf(t, b)
			check(t, b.Close())

			before, after, err := DefragmentFile(b.o, b.o.Path+".new", nil)
			check(t, err)
			w.Expect(after.Bytes).To(gomega.And(gomega.Equal(after.InUseBytes), gomega.BeNumerically("<", before.Bytes+before.Bytes/20)))
			b = open(t, Options{Path: b.o.Path})
			w.Expect(hashOf(t, b)).To(gomega.Equal(want))
			w.Expect(b.Size()).To(gomega.BeNumerically("<=", total+total/5+16*os.Getpagesize()))
		})
	}
}
