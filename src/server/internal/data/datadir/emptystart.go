package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"quoin.dev/server/config"
	"quoin.dev/storage/layout"
	"quoin.dev/storage/stopped"
)

// etcdDirsVariable lists, like PATH, the directories at which deployments of etcd mount its data. The default image sets it, because
// its own data is elsewhere. These directories are not in the image, so one that exists was mounted for this member. On a host they may
// belong to an etcd that runs next to quoin.
//
// It is not a flag, since --config-file disables the variables of flags.
const etcdDirsVariable = "QUOIN_ETCD_DIRS"

func etcdDirs() []string { return filepath.SplitList(os.Getenv(etcdDirsVariable)) }

// checkEmptyStart returns an error if a member in the default image would start empty beside data that is probably its own, or
// outside a volume that is probably meant for it.
func checkEmptyStart(cfg *config.Config) error {
	own, err := filepath.Abs(cfg.DataDir)
	if err != nil || len(etcdDirs()) == 0 || hasMemberData(own) {
		return nil
	}
	for _, dir := range possibleDataDirs(own) {
		if hasMemberData(dir) {
			return refuseEmptyStart(own, dir+" contains a member's data", "set --data-dir="+dir)
		}
	}
	for _, mount := range otherMounts(own) {
		for _, dir := range append([]string{mount}, userDirectories(mount)...) {
			if hasMemberData(dir) {
				return refuseEmptyStart(own, dir+" contains a member's data", "set --data-dir="+dir)
			}
			if isUnreadable(dir) {
				return refuseEmptyStart(own, dir+" is unreadable and may contain etcd's data", "set --data-dir to etcd's data directory")
			}
		}
	}
	return checkUnusedVolume(own, mountPoints())
}

func refuseEmptyStart(own, finding, setting string) error {
	return fmt.Errorf("member: refusing to start empty in %s, because %s. To use that data, run the drop-in image, which has etcd's user and paths; "+
		"or %s and give the files to UID %d with `chown -R %[4]d:%d`. To start empty, remove that mount or set %s to an empty string",
		own, finding, setting, os.Geteuid(), os.Getegid(), etcdDirsVariable)
}

// possibleDataDirs returns where the data is if the volume is mounted one level off: above the data directory, or below it under a name
// that etcd or its packagers use. Copies that quoin or an operator have set aside have other names.
func possibleDataDirs(own string) []string {
	dirs := slices.DeleteFunc(userDirectories(own), func(dir string) bool {
		return filepath.Ext(dir) != ".etcd" && !slices.Contains([]string{"data", "default", "etcd"}, filepath.Base(dir))
	})
	return append(dirs, filepath.Dir(own))
}

// otherMounts returns etcd's directories, except one that contains the data directory. Other data in that one belongs to members that
// share the volume.
func otherMounts(own string) []string {
	return slices.DeleteFunc(etcdDirs(), func(dir string) bool {
		const separator = string(filepath.Separator)
		return dir == "" || strings.HasPrefix(own+separator, filepath.Clean(dir)+separator)
	})
}

// userDirectories returns the subdirectories, without those of the file system such as lost+found.
func userDirectories(dir string) (paths []string) {
	entries, _ := readSome(dir)
	for _, name := range layout.ForeignEntries(slices.DeleteFunc(entries, func(e fs.DirEntry) bool { return !mayBeDirectory(e) })) {
		paths = append(paths, filepath.Join(dir, name))
	}
	slices.Sort(paths)
	return paths
}

// hasMemberData reports whether dir is a data directory in use. A member directory that cannot be searched counts.
func hasMemberData(dir string) bool {
	member := layout.MemberDir(dir)
	if _, err := os.Stat(member); err != nil {
		return false
	}
	info, err := os.Stat(layout.DBPath(dir))
	return err == nil && info.Size() > 0 || errors.Is(err, fs.ErrPermission) || !stopped.LastWritten(layout.WALDir(dir)).IsZero()
}

func isUnreadable(dir string) bool {
	_, listing := readSome(dir)
	_, search := os.Stat(layout.MemberDir(dir))
	return errors.Is(listing, fs.ErrPermission) || errors.Is(search, fs.ErrPermission)
}
