package restore

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"go.uber.org/zap"

	"quoin.dev/pkg/human"
	"quoin.dev/pkg/vfs"

	"quoin.dev/storage/layout"
)

// inheritOwners gives the new files to the users of the directory that was prepared for them, or else of the one that they replace.
// Otherwise a restore by root would lock the service out. made lists the parents that this restore has created, deepest first.
func (m *Member) inheritOwners(made []string) {
	data := vfs.OwnershipOf(m.memberDir, m.DataDir)
	if m.Replaces != "" {
		data = cmp.Or(data, vfs.OwnershipOf(layout.MemberDir(m.Replaces), m.Replaces))
	}
	if m.stagingWAL != filepath.Join(m.stagingDir, layout.WAL) {
		owner, dirs := cmp.Or(vfs.OwnershipOf(m.WALDir), data), []string(nil)
		if m.walDirExists {
			dirs = append(dirs, m.WALDir)
		}
		m.giveAway(owner, m.WALDir, m.stagingWAL, dirs)
	}
	m.giveAway(data, m.DataDir, m.stagingDir, slices.Concat([]string{filepath.Dir(m.stagingDir), m.DataDir}, made))
}

// giveAway changes a tree that will be installed in destination, and those of its parents that nobody else can use yet.
func (m *Member) giveAway(owner vfs.Ownership, destination, tree string, parents []string) {
	var nobody vfs.Ownership
	if owner == nobody {
		// The parent may be a home directory, so its owner gets no access unasked.
		if likely := vfs.OwnershipOf(filepath.Dir(filepath.Clean(destination))); likely != nobody && os.Geteuid() == 0 {
			m.Logger.Warn("only root can read the restored files; if the member runs as another user, change their owner",
				zap.String("next-step", chownAdvice(likely, destination)))
		}
		return
	}
	err := owner.GiveTree(tree)
	for _, dir := range parents {
		if vfs.OwnershipOf(dir) == nobody {
			err = errors.Join(err, owner.Give(dir))
		}
	}
	if err != nil {
		m.Logger.Warn("failed to change the owner of the restored files; run chown -R on the directory",
			zap.String("path", destination), zap.String("next-step", chownAdvice(owner, destination)), zap.Error(err))
	}
}

func chownAdvice(owner vfs.Ownership, dir string) string {
	command := fmt.Sprintf("chown -R %d:%d %s", owner.UID, owner.GID, human.ShellPath(dir, ""))
	if owner.Shared {
		command += " && chmod -R g+rwX " + human.ShellPath(dir, "")
	}
	return "run `" + command + "`"
}
