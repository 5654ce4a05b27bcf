package vfs

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
)

// Save writes the contents of r to a path that a user chose, with mode 0600, and returns their size. It is [WriteFile] with a .part
// file of its own, so several processes may save to one path. It replaces only a regular file.
func Save(fsys FS, path string, r io.Reader) (size int64, err error) {
	if path == "" {
		return 0, errors.New("the file name is empty")
	}
	if info, err := fsys.Stat(path); err == nil && !info.Mode().IsRegular() {
		return 0, fmt.Errorf("%s is not a regular file; specify a file to create or replace", path)
	}
	part, err := createPartFile(fsys, path)
	if err != nil {
		return 0, fmt.Errorf("could not open %s.part (%w)", path, err)
	}
	err = WriteFile(fsys, path, part, 0o600, func(w io.Writer) (err error) {
		size, err = io.Copy(w, r)
		return err
	})
	return size, err
}

// createPartFile creates an empty file with a unique name. A killed process leaves its .part file behind. Such a file is never
// reused, since it could belong to a running process.
func createPartFile(fsys FS, path string) (string, error) {
	const exclusive = os.O_RDWR | os.O_CREATE | os.O_EXCL
	part := path + ".part"
	f, err := fsys.OpenFile(part, exclusive, 0o600)
	if errors.Is(err, fs.ErrExist) {
		part = fmt.Sprintf("%s.%d.part", path, rand.Uint64())
		f, err = fsys.OpenFile(part, exclusive, 0o600)
	}
	if err != nil {
		return "", err
	}
	return part, f.Close()
}
