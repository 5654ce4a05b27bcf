package main

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// dropPageCache evicts a file from the page cache.
func dropPageCache(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED), f.Close())
}
