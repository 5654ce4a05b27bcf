package vfs_test

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"

	"quoin.dev/pkg/vfs"
	"quoin.dev/pkg/vfs/vfstest"
)

const path = "/backup/today.db"

func newDisk(t *testing.T) *vfstest.Mem {
	t.Helper()
	disk := vfstest.NewMem()
	if err := vfs.MkdirAll(disk, "/backup", 0o700); err != nil {
		t.Fatal(err)
	}
	return disk
}

// holds reports what is in the folder, as name=content.
func holds(t *testing.T, fsys vfs.FS) string {
	t.Helper()
	entries, err := fsys.ReadDir("/backup")
	if err != nil {
		t.Fatal(err)
	}
	var all []string
	for _, e := range entries {
		content, err := vfs.ReadFile(fsys, "/backup/"+e.Name())
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, e.Name()+"="+string(content))
	}
	return strings.Join(all, " ")
}

func TestSaveReplacesAndSurvivesAPowerCut(t *testing.T) {
	disk := newDisk(t)
	for _, content := range []string{"first", "second"} {
		if _, err := vfs.Save(disk, path, strings.NewReader(content)); err != nil {
			t.Fatal(err)
		}
		if got := holds(t, disk.PowerCut(nil)); got != "today.db="+content {
			t.Errorf("after a power cut there is %q", got)
		}
	}
}

func TestSaveLeavesNothingHalf(t *testing.T) {
	broken := errors.New("broken")
	for name, c := range map[string]struct {
		reader io.Reader
		rule   vfstest.Rule
	}{
		"reader": {reader: io.MultiReader(strings.NewReader("half"), iotest.ErrReader(broken))},
		"write":  {rule: vfstest.Rule{Op: vfstest.OpWrite, Err: broken, ShortBytes: 2}},
		"sync":   {rule: vfstest.Rule{Op: vfstest.OpSync, Err: broken}},
		"close":  {rule: vfstest.Rule{Op: vfstest.OpClose, Err: broken}},
		"rename": {rule: vfstest.Rule{Op: vfstest.OpRename, Err: broken}},
	} {
		t.Run(name, func(t *testing.T) {
			disk := newDisk(t)
			if _, err := vfs.Save(disk, path, strings.NewReader("before")); err != nil {
				t.Fatal(err)
			}
			fsys := vfstest.NewFault(disk)
			reader := c.reader
			if reader == nil {
				fsys.Add(c.rule)
				reader = strings.NewReader("after")
			}
			if _, err := vfs.Save(fsys, path, reader); !errors.Is(err, broken) {
				t.Errorf("got error %v", err)
			}
			if got := holds(t, disk); got != "today.db=before" {
				t.Errorf("there is %q", got)
			}
		})
	}
}

// The new file takes the place of the old one, which must not be that of a device that every program uses.
func TestSaveReplacesOnlyFiles(t *testing.T) {
	dir := t.TempDir()
	socket := filepath.Join(dir, "socket")
	l, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	for _, path := range []string{socket, dir, ""} {
		asked := readerFunc(func([]byte) (int, error) {
			t.Errorf("%q: the snapshot was asked for", path)
			return 0, io.EOF
		})
		if _, err := vfs.Save(vfs.OS(), path, asked); err == nil {
			t.Errorf("%q was replaced", path)
		}
	}
	if info, err := os.Stat(socket); err != nil || info.Mode()&fs.ModeSocket == 0 {
		t.Errorf("the socket is gone: %v, %v", info, err)
	}
}

func TestSaveRemovesThePartsOfKilledRuns(t *testing.T) {
	dir := t.TempDir()
	for name, content := range map[string]string{
		"a.db.part": "killed", "a.db.123.part": "killed", "a.db.456.part": "", "a.db.old.part": "other", "b.db.part": "other",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := vfs.Save(vfs.OS(), filepath.Join(dir, "a.db"), strings.NewReader("new")); err != nil {
		t.Fatal(err)
	}
	left, err := fs.Glob(os.DirFS(dir), "*")
	if want := "a.db a.db.456.part a.db.old.part b.db.part"; err != nil || strings.Join(left, " ") != want { // The empty one may just have started.
		t.Errorf("got %v, %v; want %s", left, err, want)
	}
}

// Its lock may be on another host.
func TestSaveFailsIfItsPartIsRemoved(t *testing.T) {
	disk := newDisk(t)
	interfere := readerFunc(func([]byte) (int, error) {
		entries, _ := disk.ReadDir("/backup")
		other, err := vfs.Create(disk, path+".part", 0o600)
		return 0, cmp.Or(err, other.Close(), disk.Remove("/backup/"+entries[0].Name()), io.EOF)
	})
	if _, err := vfs.Save(disk, path, interfere); !errors.Is(err, fs.ErrNotExist) || holds(t, disk) != "today.db.part=" {
		t.Errorf("got error %v, and %q", err, holds(t, disk))
	}
}

// A save that still runs keeps its part.
func TestSaveBesideAnother(t *testing.T) {
	disk := newDisk(t)
	inner := func(outer io.Reader) io.Reader {
		return readerFunc(func(p []byte) (int, error) {
			n, err := outer.Read(p)
			if errors.Is(err, io.EOF) {
				if _, err := vfs.Save(disk, path, strings.NewReader("inner")); err != nil {
					t.Error(err)
				}
				if got := holds(t, disk); !regexp.MustCompile(`^today.db=inner today.db.\d+.part=outer$`).MatchString(got) {
					t.Errorf("there is %q", got)
				}
			}
			return n, err
		})
	}
	if _, err := vfs.Save(disk, path, inner(strings.NewReader("outer"))); err != nil {
		t.Fatal(err)
	}
	if got := holds(t, disk); got != "today.db=outer" {
		t.Errorf("there is %q", got)
	}
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

func TestSaveWithoutAFolder(t *testing.T) {
	name := t.TempDir() + "/none/x.db"
	_, err := vfs.Save(vfs.OS(), name, strings.NewReader(""))
	want := "could not open " + name + ".part (open " + name + ".part: "
	if !errors.Is(err, fs.ErrNotExist) || !strings.HasPrefix(err.Error(), want) {
		t.Errorf("got error %v, want %s", err, want)
	}
}

// A drop folder cannot be opened, and some network file systems reject the sync of a directory.
func TestSaveIntoADirectoryThatCannotBeSynced(t *testing.T) {
	for cause, fails := range map[error]bool{syscall.EACCES: false, syscall.EINVAL: false, errors.ErrUnsupported: false, syscall.EIO: true} {
		disk := newDisk(t)
		_, err := vfs.Save(vfstest.NewFault(disk, vfstest.Rule{Op: vfstest.OpSyncDir, Err: cause}), path, strings.NewReader("new"))
		if got := holds(t, disk); (err != nil) != fails || got != "today.db=new" {
			t.Errorf("%v: got error %v, and there is %q", cause, err, got)
		}
	}
}
