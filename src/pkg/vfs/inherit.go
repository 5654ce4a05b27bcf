package vfs

import (
	"fmt"
	"os"
	"path/filepath"
)

// InheritAccess gives a new file the owner, group and mode of the file that it will replace. It fails only if the owner
// would be locked out. An ordinary user cannot set every group, and some file systems have no modes.
func InheritAccess(f, old *os.File) error {
	want, err := old.Stat()
	if err != nil {
		return err
	}
	have, err := f.Stat()
	if err != nil {
		return err
	}
	uid, gid, ok := Owner(want)
	if !ok {
		return nil
	}
	mode := want.Mode().Perm()
	if haveUID, haveGID, _ := Owner(have); haveUID != uid || haveGID != gid {
		err := f.Chown(uid, gid)
		if err != nil && mode&0o060 == 0o060 && (uid == 0 || isSetgid(filepath.Dir(old.Name()))) { // on a group-owned volume, the service need not own its files
			err = f.Chown(-1, gid)
		}
		if err != nil && haveUID != uid {
			return fmt.Errorf("preserve the file owner (user %d): %w", uid, err)
		} else if err != nil {
			mode &^= 0o070 // these permissions were meant for another group
		}
	}
	_ = f.Chmod(mode)
	return nil
}

func isSetgid(dir string) bool {
	info, err := os.Stat(dir)
	return err == nil && info.Mode()&os.ModeSetgid != 0
}
