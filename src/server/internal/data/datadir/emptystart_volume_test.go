package datadir

import (
	"os"
	"path/filepath"
	"testing"

	. "github.com/onsi/gomega"
)

func TestDataOnItsOwnVolumeIgnoresAnEmptyOne(t *testing.T) {
	g := NewWithT(t)
	root, err := filepath.EvalSymlinks(t.TempDir())
	g.Expect(err).NotTo(HaveOccurred())
	empty, volume := filepath.Join(root, "etcd"), filepath.Join(root, "volume")
	g.Expect(os.Mkdir(empty, 0o700)).To(Succeed())
	t.Setenv("QUOIN_ETCD_DIRS", empty)
	mounts := []string{root, empty, volume}

	g.Expect(checkUnusedVolume(volume, mounts)).To(Succeed())
	g.Expect(checkUnusedVolume(filepath.Join(volume, "default.etcd"), mounts)).To(Succeed())
	g.Expect(checkUnusedVolume(volume+"2", mounts)).NotTo(Succeed())
}
