package objstore

import (
	"os"
	"path"

	"quoin.dev/pkg/vfs"
)

// adoptOwner gives files that the superuser has created below dir, and their directories, to the owner of dir. Otherwise one command
// run with sudo would lock the service out of its backups. It ignores errors, since some file systems have no owners.
// On Windows it does nothing: Geteuid returns -1, and files inherit the directory's access list.
func adoptOwner(dir string, names ...string) {
	owner := vfs.OwnershipOf(dir)
	if os.Geteuid() != 0 || owner.UID == 0 {
		return
	}
	root, err := os.OpenRoot(dir) // the owner's symbolic links must not lead elsewhere
	if err != nil {
		return
	}
	defer root.Close()
	for _, name := range names {
		for ; name != "."; name = path.Dir(name) {
			_ = root.Lchown(name, owner.UID, owner.GID)
		}
	}
}
