package vfs_test

import (
	"errors"
	"os"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"quoin.dev/pkg/vfs"
)

func TestOrdinaryUserInheritsAccessWithoutLockingOutTheOwner(t *testing.T) {
	check := func(t *testing.T, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	const user, ownGroup, sharedGroup, foreign = 4321, 4321, 4322, 5000
	type access struct {
		uid, gid int
		mode     os.FileMode
	}
	for name, c := range map[string]struct {
		old     access
		dirMode os.FileMode
		want    access // zero = refused
	}{
		"root's file on a group-owned volume":     {access{0, sharedGroup, 0o660}, 0, access{user, sharedGroup, 0o660}},
		"root's file that the group cannot write": {access{0, sharedGroup, 0o640}, 0, access{}},
		"foreign file in a setgid directory":      {access{foreign, sharedGroup, 0o660}, os.ModeSetgid, access{user, sharedGroup, 0o660}},
		"foreign file":                            {access{foreign, sharedGroup, 0o660}, 0, access{}},
		"own file of a foreign group":             {access{user, foreign, 0o664}, 0, access{user, ownGroup, 0o604}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir()) // the user may not enter its parents
			err := os.Chmod(".", 0o755|c.dirMode)
			if c.dirMode != 0 && errors.Is(err, os.ErrPermission) {
				t.Skip("needs the setgid bit, which Nix forbids in a build:", err)
			}
			check(t, err)
			create := func(name string, a access) *os.File {
				f, err := os.Create(name)
				check(t, err)
				t.Cleanup(func() { _ = f.Close() })
				if err := f.Chown(a.uid, a.gid); err != nil {
					t.Skip("needs root, outside a sandbox that maps only one user:", err)
				}
				check(t, f.Chmod(a.mode))
				return f
			}
			old, fresh := create("old", c.old), create("new", access{user, ownGroup, 0o600})
			result := make(chan error)
			go func() {
				runtime.LockOSThread() // never unlocked, so the thread and its IDs end with the goroutine
				_, _ = unix.SetfsgidRetGid(sharedGroup)
				_, _ = unix.SetfsuidRetUid(user)
				if current, _ := unix.SetfsuidRetUid(user); current != user {
					result <- errors.ErrUnsupported
					return
				}
				result <- vfs.InheritAccess(fresh, old)
			}()
			switch err := <-result; {
			case errors.Is(err, errors.ErrUnsupported):
				t.Skip("this process cannot act as another user")
			case c.want == access{}:
				if err == nil || !strings.HasPrefix(err.Error(), "preserve the file owner") {
					t.Errorf("got %v, want a refusal", err)
				}
			default:
				check(t, err)
				info, err := fresh.Stat()
				check(t, err)
				uid, gid, _ := vfs.Owner(info)
				if got := (access{uid, gid, info.Mode()}); got != c.want {
					t.Errorf("got %+v, want %+v", got, c.want)
				}
			}
		})
	}
}

func TestAccessIsNotInheritedFromOrByAClosedFile(t *testing.T) {
	t.Chdir(t.TempDir())
	open, openErr := os.Create("open")
	closed, closedErr := os.Create("closed")
	if err := errors.Join(openErr, closedErr, closed.Close()); err != nil {
		t.Fatal(err)
	}
	defer open.Close()
	if err := vfs.InheritAccess(open, closed); !errors.Is(err, os.ErrClosed) {
		t.Errorf("from a closed file: got %v", err)
	}
	if err := vfs.InheritAccess(closed, open); !errors.Is(err, os.ErrClosed) {
		t.Errorf("by a closed file: got %v", err)
	}
}
