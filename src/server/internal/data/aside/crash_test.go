package aside

import (
	"os"
	"path/filepath"
	"testing"

	. "github.com/onsi/gomega"
	"go.uber.org/zap"

	"quoin.dev/pkg/damage"

	"quoin.dev/pkg/vfs/vfstest"
	"quoin.dev/storage/layout"
)

func TestInterruptedRepairKeepsAllFilesAndCountsOnce(t *testing.T) {
	vfstest.Each(t, func(t *testing.T, disk *vfstest.Disk) {
		w := NewWithT(t)
		db, segment := filepath.Join(disk.DataDir, "snap", "db"), filepath.Join(vfstest.WALDir, "0.wal")
		vfstest.WriteFile(t, disk.FS, db, "keys")
		vfstest.WriteFile(t, disk.WALFS, segment, "entries")
		store := func() *Store { return New(disk.FS, disk.DataDir, 1, zap.NewNop()) }
		repair := func() error {
			set, err := store().Begin(damage.WAL, "a flipped bit")
			if err == nil {
				err = set.Move(disk.FS, db)
			}
			if err == nil {
				err = set.Move(disk.WALFS, segment)
			}
			if err == nil {
				err = set.Finish()
			}
			return err
		}
		if !disk.Interrupt(repair) && store().Admit(found) == nil {
			w.Expect(repair()).To(Succeed())
		}
		disk.PowerCut()
		store().Settle()

		sets := store().sets()
		w.Expect(sets).To(HaveLen(1))
		w.Expect(store().Admit(found)).NotTo(Succeed())
		w.Expect(os.ReadFile(filepath.Join(sets[0].Path, "db"))).To(BeEquivalentTo("keys"))
		w.Expect(os.ReadFile(filepath.Join(sets[0].Path, "0.wal"))).To(BeEquivalentTo("entries"))
		w.Expect(db).NotTo(BeAnExistingFile())
		w.Expect(os.ReadFile(layout.Finding.Path(sets[0].Path))).To(BeEquivalentTo("a flipped bit\n"))
	})
}
