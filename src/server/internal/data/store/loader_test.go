package store

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"quoin.dev/storage/backend"
)

func TestLoaderKeepsOnlyWhatIsStillOfUse(t *testing.T) {
	w, l, path := NewWithT(t), NewLoader(), filepath.Join(t.TempDir(), "db")
	b, err := backend.Open(backend.Options{Path: path, NoSync: true})
	w.Expect(err).NotTo(HaveOccurred())
	b.Put(backend.AuthUsers, []byte("user"), []byte("intact"))
	b.Commit(backend.Applied{Index: 5, Term: 1})
	w.Expect(b.Close()).To(Succeed())

	w.Expect(l.Verify(path)).To(Equal(backend.Applied{Index: 5, Term: 1}))
	kept := l.kept.Load()
	l.release(4)
	w.Expect(l.take(path)).To(BeIdenticalTo(kept))
	w.Expect(l.take(path)).NotTo(BeIdenticalTo(kept), "a store has changed it by now")

	w.Expect(l.Verify(path)).NotTo(BeZero())
	l.release(5)
	w.Expect(l.kept.Load()).To(BeNil())

	w.Expect(os.Chtimes(path, time.Time{}, time.Unix(1e9, 0))).To(Succeed()) // the clock of files is coarse
	w.Expect(l.Verify(path)).NotTo(BeZero())
	data, err := os.ReadFile(path)
	w.Expect(err).NotTo(HaveOccurred())
	w.Expect(os.WriteFile(path, bytes.ReplaceAll(data, []byte("intact"), []byte("broken")), 0o600)).To(Succeed())
	w.Expect(l.take(path)).Error().To(MatchError(backend.ErrCorrupt))
}
