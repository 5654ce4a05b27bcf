package member

import (
	"io/fs"
	"strings"
	"sync/atomic"
	"testing"

	. "github.com/onsi/gomega"

	"quoin.dev/pkg/vfs"
)

// countingFS counts the bytes that are read.
type countingFS struct {
	vfs.FS
	bytes atomic.Int64
}

type countingFile struct {
	vfs.File
	bytes *atomic.Int64
}

func (c *countingFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := c.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return countingFile{f, &c.bytes}, nil
}

func (f countingFile) count(n int, err error) (int, error) {
	f.bytes.Add(int64(n))
	return n, err
}

func (f countingFile) Read(p []byte) (int, error)             { return f.count(f.File.Read(p)) }
func (f countingFile) ReadAt(p []byte, at int64) (int, error) { return f.count(f.File.ReadAt(p, at)) }

func TestStartReadsOnlyTheWALAfterItsSnapshotAndOnce(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		const segmentBytes = 1 << 20
		files := &countingFS{FS: vfs.OS()}
		o := repairOptions(t, singleConfig(t))
		o.FS, o.WALSegmentBytes = files, segmentBytes
		m, err := Start(o)
		noError(t, err)
		t.Cleanup(m.Stop)
		w.Eventually(m.Ready(), soon).Should(BeClosed())
		m.put(t, "old", strings.Repeat("v", segmentBytes))
		m.put(t, "new", strings.Repeat("v", segmentBytes*9/10))
		m.Snapshots.Force()
		m.put(t, "last", "v")
		w.Eventually(m.lastSnapshot, soon).ShouldNot(BeZero())
		m.Stop()
		files.bytes.Store(0)
		m, err = Start(o)
		noError(t, err)
		m.Stop()
		w.Expect(files.bytes.Load()).To(BeNumerically("~", segmentBytes, segmentBytes/10))
	})
}
