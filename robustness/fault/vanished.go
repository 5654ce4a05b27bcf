//go:build linux

package fault

import (
	"io/fs"
	"path"
	"slices"
)

// dataFiles lists the files without which a member has lost its data: its WAL segments or, if the server has none, all its files.
func dataFiles(dir fs.FS) (files []string, err error) {
	if files, err = fs.Glob(dir, "member/wal/*.wal"); len(files) > 0 || err != nil {
		return files, err
	}
	err = fs.WalkDir(dir, ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			files = append(files, name)
		}
		return err
	})
	return files, err
}

// vanished returns "" if dir still has data. Otherwise it returns the topmost missing path to the first of the former dataFiles.
func vanished(dir fs.FS, before []string) (lost string, err error) {
	after, err := dataFiles(dir)
	// A power cut may undo a rename, so files of the same kind count as data under any name.
	sameKind := func(name string) bool { return isSegment(name) || !isSegment(before[0]) }
	if err != nil || len(before) == 0 || slices.ContainsFunc(after, sameKind) {
		return "", err
	}
	for name := before[0]; name != "."; name = path.Dir(name) {
		if _, err := fs.Stat(dir, name); err != nil {
			lost = name
		}
	}
	return lost, nil
}

func isSegment(name string) bool { return path.Dir(name) == "member/wal" && path.Ext(name) == ".wal" }
