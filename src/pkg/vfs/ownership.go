package vfs

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
)

// Ownership says through which user or group a service reaches its files. Tools that an operator runs pass it on to the files that they
// create. The zero value changes nothing.
type Ownership struct {
	UID, GID int
	// Shared means that the group may write, as on a volume with a Kubernetes fsGroup.
	Shared bool
}

// OwnershipOf returns the ownership of the first of the paths whose users would be locked out of this process's private files.
func OwnershipOf(paths ...string) Ownership {
	for _, path := range paths {
		info, err := os.Stat(path)
		if err != nil {
			continue
		}
		uid, gid, ok := Owner(info)
		mode, root := info.Mode(), os.Geteuid() == 0
		// A public directory says nothing about its group, and neither does one that a user has created with umask 002.
		incidental := mode&0o006 != 0 || !root && uid == os.Geteuid() && gid == os.Getegid()
		shared := mode&0o060 == 0o060 && (mode&fs.ModeSetgid != 0 || !incidental)
		if ok && (shared || root && uid != 0) {
			return Ownership{uid, gid, shared}
		}
	}
	return Ownership{}
}

// Apply changes a file or directory that this process has created in dir. Only root changes the user. Links, which the service's
// user may have planted, cannot lead out of dir.
func (o Ownership) Apply(dir *os.Root, name string) error {
	if o == (Ownership{}) {
		return nil
	}
	f, err := dir.Open(name)
	if err != nil {
		return err
	}
	defer f.Close()
	if os.Geteuid() == 0 {
		err = f.Chown(o.UID, o.GID)
	} else if err = f.Chown(-1, o.GID); errors.Is(err, fs.ErrPermission) && o.UID == os.Geteuid() {
		return nil // the owner is not in the group, and does not need it
	}
	if err != nil || !o.Shared {
		return err
	}
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if info.IsDir() {
		return f.Chmod(info.Mode() | 0o070 | fs.ModeSetgid)
	}
	return f.Chmod(info.Mode() | 0o060)
}

// Give is Apply for a path.
func (o Ownership) Give(path string) error {
	path = filepath.Clean(path)
	parent, err := os.OpenRoot(filepath.Dir(path))
	if err != nil {
		return err
	}
	defer parent.Close()
	return o.Apply(parent, filepath.Base(path))
}

// GiveTree changes a directory and everything in it. The directory comes last, so that the new owner cannot redirect the other changes.
func (o Ownership) GiveTree(dir string) error {
	dir = filepath.Clean(dir)
	parent, err := os.OpenRoot(filepath.Dir(dir))
	if err != nil {
		return err
	}
	defer parent.Close()
	var names []string
	err = fs.WalkDir(parent.FS(), filepath.Base(dir), func(name string, _ fs.DirEntry, err error) error {
		names = append(names, name)
		return err
	})
	if err != nil {
		return err
	}
	for _, name := range slices.Backward(names) {
		if err := o.Apply(parent, name); err != nil {
			return err
		}
	}
	return nil
}

// FS returns the operating system's file system, in which each file that is created gets this ownership.
func (o Ownership) FS() FS { return owned{OS(), o} }

type owned struct {
	FS
	owner Ownership
}

// OpenFile implements FS.
func (o owned) OpenFile(name string, flag int, perm fs.FileMode) (File, error) {
	f, err := o.FS.OpenFile(name, flag, perm)
	if err != nil || flag&os.O_CREATE == 0 {
		return f, err
	}
	if err := o.owner.Give(name); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}
