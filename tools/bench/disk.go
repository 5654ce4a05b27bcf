package main

import (
	"fmt"
	"syscall"
)

// checkDisk returns an error unless dir has space for each of the scenes. A scene's data is removed before the next one starts.
func checkDisk(dir string, scenes ...scene) error {
	var fs syscall.Statfs_t
	if err := syscall.Statfs(dir, &fs); err != nil {
		return fmt.Errorf("reading the free space of %s: %w", dir, err)
	}
	free := int64(fs.Bavail) * int64(fs.Bsize)
	for _, s := range scenes {
		if s.diskBytes > free {
			return fmt.Errorf("the rows of %s need %.1f GB, but %s has %.1f GB free; see -dir, -keys and -rows",
				s.name, float64(s.diskBytes)/1e9, dir, float64(free)/1e9)
		}
	}
	return nil
}
