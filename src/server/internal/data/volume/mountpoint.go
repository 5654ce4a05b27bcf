package volume

import "path/filepath"

// This file finds the volume that holds a directory.

// MountPoint returns the outermost directory above dir, or dir itself, that is on the same file system. So a bind mount of a directory from the
// disk below, as in a systemd sandbox, is no volume. For a missing dir, it is where that would be created. "" means unknown.
func MountPoint(dir string) string {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return ""
	}
	dir = existingPart(dir)
	own, known := device(dir)
	if !known {
		return ""
	}
	outermost := dir
	for dir != filepath.Dir(dir) {
		dir = filepath.Dir(dir)
		if other, known := device(dir); known && other == own {
			outermost = dir
		}
	}
	return outermost
}

// existingPart returns the longest part of an absolute path that exists, without symbolic links.
func existingPart(path string) string {
	for ; path != filepath.Dir(path); path = filepath.Dir(path) {
		if resolved, err := filepath.EvalSymlinks(path); err == nil {
			return resolved
		}
	}
	return path
}

// same reports whether two paths are known to be on one file system.
func same(a, b string) bool {
	deviceA, knownA := device(a)
	deviceB, knownB := device(b)
	return a == b || knownA && knownB && deviceA == deviceB
}
