package backend

import (
	"path/filepath"
	"testing"

	. "github.com/onsi/gomega"
)

func TestPeek(t *testing.T) {
	g := NewWithT(t)
	path := filepath.Join(t.TempDir(), "db")
	expect := func(revision int64, row []byte) {
		t.Helper()
		check(t, Peek(path, 0, func(_ *View, at Revision, newest []byte) error {
			g.Expect(at.Main).To(Equal(revision))
			g.Expect(newest).To(Equal(row))
			return nil
		}))
	}
	check(t, open(t, Options{Path: path}).Close())
	expect(0, nil)
	for i, tombstone := range []bool{false, true} {
		b := open(t, Options{Path: path})
		for n := range 1000 {
			b.PutRevision(Revision{Main: int64(1000*i + n + 1)}, tombstone, []byte("row"))
		}
		b.Commit(Applied{})
		check(t, b.Close())
		expect(int64(1000*i+1000), [][]byte{[]byte("row"), {}}[i])
	}
}
