package preflight

import (
	"os"
	"path/filepath"
	"testing"

	. "github.com/onsi/gomega"

	"quoin.dev/storage/backend"
)

func TestFilesOfTheMemberAreChecked(t *testing.T) {
	w := NewWithT(t)
	dir := filepath.Join(t.TempDir(), "data")
	db := filepath.Join(dir, "member", "snap", "db")
	w.Expect(os.MkdirAll(filepath.Dir(db), 0o700)).To(Succeed())
	b, err := backend.Open(backend.Options{Path: db})
	w.Expect(err).NotTo(HaveOccurred())
	b.Commit(backend.Applied{Index: 5, Term: 2})
	w.Expect(about(check(t, "--data-dir="+dir))).To(BeEmpty(), "a running member is no problem")
	w.Expect(b.Close()).To(Succeed())
	w.Expect(about(check(t, "--data-dir="+dir))).To(ContainSubstring("problem data-dir: member: the database " + db))
	w.Expect(about(check(t, "--data-dir="+filepath.Join(dir, "below")))).To(HaveSuffix("there is data nearby: " + db))
}
