package backend

import (
	"path/filepath"
	"testing"

	. "github.com/onsi/gomega"
)

// These writes mean that the log and the database disagree, or that the caller has a bug. None may reach the file.
func TestWritesThatBreakAnInvariantPanic(t *testing.T) {
	for _, c := range []struct {
		write   func(*Backend)
		message string
	}{
		{func(b *Backend) { b.PutRevision(Revision{Main: 4}, false, nil) }, "append-only"},
		{func(b *Backend) { b.PutRevision(Revision{Main: 5}, true, nil) }, "append-only"},
		{func(b *Backend) { b.Put(Key, []byte("no revision"), nil) }, "internal error"},
		{func(b *Backend) { b.Delete(Key, AppendRevisionKey(nil, Revision{Main: 5}, false)) }, "DeleteLater"},
		{func(b *Backend) { b.Commit(Applied{Index: 4, Term: 1}) }, "an entry was applied twice"},
	} {
		b := open(t, Options{})
		putRows(b, 1, 5)
		before := hashOf(t, b)
		NewWithT(t).Expect(func() { c.write(b) }).To(PanicWith(ContainSubstring(c.message)))
		b.Commit(Applied{Index: 5, Term: 1})
		NewWithT(t).Expect(hashOf(t, b)).To(Equal(before))
	}
}

func TestReadOnlyBackendRefusesChanges(t *testing.T) {
	g, writer := NewWithT(t), open(t, Options{})
	check(t, writer.Close())
	b := open(t, Options{Path: writer.o.Path, ReadOnly: true})
	g.Expect(func() { b.Commit(Applied{Index: 1}) }).To(PanicWith(ContainSubstring("read-only")))
	_, _, err := b.Defragment(t.Context())
	g.Expect(err).To(MatchError(errReadOnly))
}

func TestReadOnlyBackendWritesNoFile(t *testing.T) {
	bubble(t, func(t *testing.T, g *WithT, o Options) {
		check(t, open(t, o).Close())
		o.ReadOnly, o.LocateDamage = true, true
		b := open(t, o)
		b.PutLater(Meta, []byte("k"), nil)
		g.Expect(b.Flush()).To(MatchError(errReadOnly))
		g.Expect(b.Hash(nil)).Error().To(Succeed(), "reading needs no flush")
		g.Expect(files(t, filepath.Dir(o.Path))).To(ConsistOf("db"))
	})
}
