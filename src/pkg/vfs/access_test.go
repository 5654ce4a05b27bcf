//go:build unix

package vfs

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	. "github.com/onsi/gomega"
)

func TestExplainAccess(t *testing.T) {
	g, dir := NewWithT(t), t.TempDir()
	g.Expect(os.Chmod(dir, 0o750)).To(Succeed())
	missing := filepath.Join(dir, "a", "b")
	user := ContainSubstring("runs as UID %d and GID %d", os.Geteuid(), os.Getegid())

	for _, denied := range []error{
		&fs.PathError{Op: "mkdir", Path: missing, Err: syscall.EACCES},
		&os.LinkError{Op: "rename", Old: "a", New: missing, Err: syscall.EPERM},
	} {
		err := ExplainAccess(fmt.Errorf("create: %w", denied))
		g.Expect(err).To(MatchError(fs.ErrPermission))
		g.Expect(err).To(MatchError(And(HavePrefix("create: "+denied.Error()+". "), user,
			ContainSubstring("%s has owner %d:", dir, os.Geteuid()), ContainSubstring("mode 0750"),
			ContainSubstring("chown -R %d:%d", os.Geteuid(), os.Getegid()), ContainSubstring("fsGroup: %d`", os.Getegid()))))
		wrapped := fmt.Errorf("start: %w", err)
		g.Expect(ExplainAccess(wrapped)).To(BeIdenticalTo(wrapped), "advice is given once")
	}

	g.Expect(ExplainAccess(&fs.PathError{Op: "mkdir", Path: missing, Err: syscall.EROFS})).
		To(MatchError(And(user, ContainSubstring("Mount a writable volume"), Not(ContainSubstring("chown")))))

	g.Expect(ExplainAccess(nil)).To(Succeed())
	for _, other := range []error{os.NewSyscallError("bind", syscall.EACCES), &fs.PathError{Op: "open", Path: missing, Err: syscall.ENOENT}} {
		g.Expect(ExplainAccess(other)).To(BeIdenticalTo(other))
	}
}
