package wal

import (
	"slices"
	"syscall"
	"testing"

	. "github.com/onsi/gomega"

	"go.etcd.io/raft/v3/raftpb"
	"quoin.dev/pkg/vfs"
)

// salvage returns the indexes of the entries and the gaps. Every entry must be right, and a gap must precede every skipped index.
func salvage(t *testing.T, name string, fsys vfs.FS) (indexes []uint64, gaps []Gap) {
	t.Helper()
	last, gapSince := uint64(0), false
	must(t, Salvage("/member/wal", Options{FS: fsys}, func(r Record) error {
		if e := r.Entry; e != nil {
			if string(e.GetData()) != zerosValue || e.GetIndex() <= last || e.GetIndex() > last+1 && !gapSince {
				t.Errorf("%s: wrong entry %d after entry %d", name, e.GetIndex(), last)
			}
			indexes, last, gapSince = append(indexes, e.GetIndex()), e.GetIndex(), false
		}
		return nil
	}, func(g Gap) error {
		gaps, gapSince = append(gaps, g), true
		return nil
	}))
	if last < zerosEntries && !gapSince {
		t.Errorf("%s: no gap after entry %d", name, last)
	}
	return indexes, gaps
}

func TestSalvage(t *testing.T) {
	g := NewWithT(t)
	mem, w, segments := zerosLog(t)
	indexes, gaps := salvage(t, "intact", mem)
	g.Expect(indexes).To(HaveLen(zerosEntries))
	g.Expect(gaps).To(BeEmpty())

	first, err := mem.Stat(segments[0].path)
	must(t, err)
	for i, end := range []int64{first.Size(), w.offset} {
		eachDamage(t, mem, segments[i].path, end, func(name string, after *vfs.Mem) {
			if name == "deleted" && i == 0 {
				return // as if purged
			}
			indexes, gaps := salvage(t, name, after)
			g.Expect(gaps).ToNot(BeEmpty(), name)
			g.Expect(gaps).To(HaveEach(HaveField("Torn", false)), name)
			if lostMax, ok := map[string]int{"flip": 1, "512 ": 2, "4096": 5}[name[:4]]; ok {
				g.Expect(len(indexes)).To(BeNumerically(">=", zerosEntries-lostMax), name)
			}
		})
	}
}

// TestSalvageDamagedHeads flips each byte around the head of a record. No more than its successor is lost with it.
func TestSalvageDamagedHeads(t *testing.T) {
	mem, _, segments := zerosLog(t)
	original, err := vfs.ReadFile(mem, segments[0].path)
	must(t, err)
	for at := range int64(160) {
		overwrite(t, mem, segments[0].path, at, []byte{original[at] ^ 0x41})
		if indexes, _ := salvage(t, "head", mem); len(indexes) < zerosEntries-1 {
			t.Errorf("byte %d: only entries %v", at, indexes)
		}
		overwrite(t, mem, segments[0].path, at, original[at:at+1])
	}
}

func TestSalvageReadError(t *testing.T) {
	g := NewWithT(t)
	mem, _, segments := zerosLog(t)
	name := segments[0].path[len("/member/wal/"):]
	whole, block := vfs.Rule{Op: vfs.OpRead, Name: name, Times: 1, Err: syscall.EIO}, vfs.Rule{Op: vfs.OpRead, Name: name, Skip: 2, Times: 1, Err: syscall.EIO}
	indexes, gaps := salvage(t, "read error", vfs.NewFault(mem, whole, block))
	g.Expect(gaps).To(ConsistOf(HaveField("Reason", ContainSubstring("cannot read it"))))
	g.Expect(len(indexes)).To(BeNumerically(">=", zerosEntries-5))
}

func TestSalvageTornTail(t *testing.T) {
	g := NewWithT(t)
	mem, w, segments := zerosLog(t)
	end := w.offset
	for i := range uint64(4) {
		must(t, w.Append(nil, []*raftpb.Entry{entry(zerosEntries+1+i, 1, zerosValue)}))
	}
	overwrite(t, mem, segments[1].path, end, make([]byte, sectorBytes-end%sectorBytes))
	indexes, gaps := salvage(t, "torn", mem)
	g.Expect(gaps).To(ConsistOf(And(HaveField("Torn", true), HaveField("Offset", end))))
	g.Expect(slices.Max(indexes)).To(BeEquivalentTo(zerosEntries + 4))
}
