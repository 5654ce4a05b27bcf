//go:build unix

package backend

import (
	"os"
	"path/filepath"
	"testing"

	. "github.com/onsi/gomega"
)

func TestTarget(t *testing.T) {
	g := NewWithT(t)
	dir, err := filepath.EvalSymlinks(t.TempDir())
	check(t, err)
	check(t, os.MkdirAll(dir+"/disk/snap", 0o700))
	for link, to := range map[string]string{
		"absolute": dir + "/disk/db", "relative": "disk/db", "chain": "relative", "snap": "disk/snap", "disk/snap/up": "../db",
	} {
		check(t, os.Symlink(to, filepath.Join(dir, link)))
	}
	for _, path := range []string{"disk/db", "absolute", "relative", "chain", "snap/up"} {
		g.Expect(Target(filepath.Join(dir, path))).To(Equal(dir+"/disk/db"), path)
	}
}

func TestLinkSurvivesCreationAndOfflineDefragmentation(t *testing.T) {
	g := NewWithT(t)
	link, target := filepath.Join(t.TempDir(), "db"), filepath.Join(t.TempDir(), "large.db")
	check(t, os.Symlink(target, link))
	b, err := Open(Options{Path: link})
	check(t, err)
	b.DeleteLater(Key, addRows(b, 1<<20, 1)[0])
	check(t, b.Flush())
	check(t, b.Close())

	_, after, err := DefragmentFile(Options{Path: link}, ScratchPath(link, "offline"), nil)
	check(t, err)
	g.Expect(os.Readlink(link)).To(Equal(target))
	g.Expect(os.Stat(target)).To(HaveField("Size()", after.Bytes))
	g.Expect(after.Bytes).To(BeNumerically("<", 1<<20))
}
