//go:build unix

package objstore

import (
	"os"
	"path"
	"syscall"
)

// adoptOwner gives files that the superuser has created below dir, and their directories, to the owner of dir. Otherwise one command
// run with sudo would lock the service out of its backups. It ignores errors, since some file systems have no owners.
func adoptOwner(dir string, names ...string) {
	info, err := os.Stat(dir)
	if err != nil || os.Geteuid() != 0 {
		return
	}
	owner := info.Sys().(*syscall.Stat_t)
	root, err := os.OpenRoot(dir) // the owner's symbolic links must not lead elsewhere
	if err != nil {
		return
	}
	defer root.Close()
	for _, name := range names {
		for ; name != "." && owner.Uid != 0; name = path.Dir(name) {
			_ = root.Lchown(name, int(owner.Uid), int(owner.Gid))
		}
	}
}
