package datadir

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"quoin.dev/storage/layout"
)

// checkUnusedVolume returns an error if a new volume was mounted for etcd, while the data directory is in the container's own file
// system, and would be deleted with it.
func checkUnusedVolume(own string, mounts []string) error {
	for _, volume := range otherMounts(own) {
		if isEmptyVolume(volume) && mountOf(own, mounts) == mountOf(filepath.Dir(volume), mounts) {
			return fmt.Errorf("member: refusing to start empty in %s, because it would be deleted with the container, while the volume at %s stays unused. "+
				"To use that volume, run the drop-in image, which has etcd's user and paths; or set --data-dir=%[2]s and give the volume to UID %d "+
				"with `chown %[3]d:%d %[2]s`. To keep the data in the container, remove that mount or set %[5]s to an empty string",
				own, volume, os.Geteuid(), os.Getegid(), etcdDirsVariable)
		}
	}
	return nil
}

// isEmptyVolume reports whether dir holds at most empty directories, besides those of the file system.
func isEmptyVolume(dir string) bool {
	entries, err := readSome(dir)
	return err == nil && !slices.ContainsFunc(layout.ForeignEntries(entries), func(name string) bool {
		below, err := readSome(filepath.Join(dir, name))
		return err != nil || len(below) > 0
	})
}

// mountOf returns the mount point of the file system that has a path, or would have it.
func mountOf(path string, mounts []string) string {
	for ; path != filepath.Dir(path); path = filepath.Dir(path) {
		if resolved, err := filepath.EvalSymlinks(path); err == nil {
			path = resolved
		}
		if slices.Contains(mounts, path) {
			break
		}
	}
	return path
}

// mountPoints returns the mount points of this process. It finds none outside Linux, where the image does not run.
func mountPoints() (paths []string) {
	table, _ := os.ReadFile("/proc/self/mounts")
	unescape := strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)
	for line := range strings.Lines(string(table)) {
		if fields := strings.Fields(line); len(fields) > 1 {
			paths = append(paths, unescape.Replace(fields[1]))
		}
	}
	return paths
}
