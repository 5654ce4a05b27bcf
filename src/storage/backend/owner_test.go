package backend

import (
	"os"
	"testing"

	. "github.com/onsi/gomega"

	"quoin.dev/pkg/vfs"
)

func TestDefragmentationKeepsOwnerAndMode(t *testing.T) {
	path, _ := emptied(t)
	if err := os.Chown(path, 4321, 4322); err != nil {
		t.Skip("needs root, outside a sandbox that maps only one user:", err)
	}
	check(t, os.Chmod(path, 0o640))
	expectKept := func() {
		t.Helper()
		info, err := os.Stat(path)
		check(t, err)
		uid, gid, _ := vfs.Owner(info)
		NewWithT(t).Expect([]int{uid, gid, int(info.Mode().Perm())}).To(Equal([]int{4321, 4322, 0o640}))
	}
	_, _, err := DefragmentFile(Options{Path: path}, path+".tmp", nil)
	check(t, err)
	expectKept()
	_, _, err = open(t, Options{Path: path}).Defragment(t.Context())
	check(t, err)
	expectKept()
}
