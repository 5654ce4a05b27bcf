package datadir

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"quoin.dev/server/config"
	"quoin.dev/storage/layout"
	"quoin.dev/storage/stopped"
)

// maxNearbyEntries bounds the search in each directory.
const maxNearbyEntries = 256

// dataNearby returns the databases and logs that are one level above or below where a new member looked for them. A wrong volume
// mount or a restore without --data-dir leaves them there. It skips siblings of the data directory, which belong to other members.
func dataNearby(cfg *config.Config) (found []string) {
	parent := filepath.Join(cfg.DataDir, "..")
	places := []string{cfg.DataDir, parent, layout.MemberDir(parent)}
	for _, dir := range slices.Concat(subdirectories(cfg.DataDir), subdirectories(cfg.MemberDir())) {
		places = append(places, dir, layout.MemberDir(dir))
	}
	for _, dir := range places {
		db, log := filepath.Join(dir, layout.Snap, layout.DB), filepath.Join(dir, layout.WAL)
		if info, err := os.Stat(db); err == nil && info.Size() > 0 && db != dbPath(cfg) {
			found = append(found, db)
		}
		if !stopped.LastWritten(log).IsZero() {
			found = append(found, log)
		}
	}
	slices.Sort(found)
	return slices.Compact(found)
}

func subdirectories(dir string) (paths []string) {
	entries, _ := readSome(dir)
	for _, e := range entries {
		if mayBeDirectory(e) {
			paths = append(paths, filepath.Join(dir, e.Name()))
		}
	}
	return paths
}

func mayBeDirectory(e fs.DirEntry) bool { return e.IsDir() || e.Type() == fs.ModeSymlink }

// readSome returns up to maxNearbyEntries entries of a directory.
func readSome(dir string) ([]fs.DirEntry, error) {
	f, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	entries, err := f.ReadDir(maxNearbyEntries)
	if errors.Is(err, io.EOF) {
		return nil, nil
	}
	return entries, err
}
