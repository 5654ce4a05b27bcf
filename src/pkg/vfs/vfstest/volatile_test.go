package vfstest

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"quoin.dev/pkg/vfs"
)

// filesBelow returns the contents of all files below dir, by path. A directory has the content "/".
func filesBelow(t *testing.T, fsys vfs.FS, dir string) map[string]string {
	entries, err := fsys.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	files := map[string]string{}
	for _, e := range entries {
		path, data := filepath.Join(dir, e.Name()), []byte("/")
		if e.IsDir() {
			maps.Copy(files, filesBelow(t, fsys, path))
		} else if data, err = vfs.ReadFile(fsys, path); err != nil {
			t.Fatal(err)
		}
		files[path] = string(data)
	}
	return files
}

func appendText(fsys vfs.FS, name, text string, sync bool) error {
	f, err := fsys.OpenFile(name, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	if _, err = f.Seek(0, io.SeekEnd); err == nil {
		_, err = io.WriteString(f, text)
	}
	if err == nil && sync {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

// The two models agree as long as no rename crosses directories.
func TestVolatileLosesWhatMemLoses(t *testing.T) {
	for seed := range uint64(50) {
		r, top := rand.New(rand.NewPCG(seed, 0)), t.TempDir()
		v, mem := NewVolatile(vfs.NoSync(vfs.OS()), t.TempDir()), NewMem()
		for step := range 40 {
			dir, op, n := filepath.Join(top, fmt.Sprint(r.IntN(2))), r.IntN(6), r.IntN(3)
			name, other := filepath.Join(dir, fmt.Sprint(n)), filepath.Join(dir, fmt.Sprint((n+1)%3))
			for _, fsys := range []vfs.FS{v, mem} {
				err := vfs.MkdirAll(fsys, dir, 0o700)
				switch {
				case err != nil:
				case op < 2:
					err = appendText(fsys, name, fmt.Sprint(step), op == 0)
				case op == 2:
					err = fsys.Rename(name, other)
				case op == 3:
					err = fsys.Remove(name)
				case op == 4:
					err = fsys.RemoveAll(name)
				default:
					err = fsys.SyncDir(dir)
				}
				if vfs.IgnoreNotExist(err) != nil {
					t.Fatal(err)
				}
			}
		}
		keep := func() bool { return seed%5 == 0 }
		if _, err := v.PowerCut(keep); err != nil {
			t.Fatal(err)
		}
		if got, want := filesBelow(t, v, top), filesBelow(t, mem.PowerCut(keep), top); !maps.Equal(got, want) {
			t.Errorf("seed %d: got %v, want %v", seed, got, want)
		}
	}
}

func TestVolatileKeepsWhatASyncDependsOn(t *testing.T) {
	t.Chdir(t.TempDir())
	v := NewVolatile(vfs.NoSync(vfs.OS()), t.TempDir())
	err := errors.Join(
		v.MkdirAll("a", 0o700), v.MkdirAll("b", 0o700), appendText(v, "a/file", "text", true), v.Rename("a/file", "b/file"), v.SyncDir("b"),
		v.Remove("a"), v.Rename("b", "c"), v.Remove("c/file"), v.MkdirAll("b/new", 0o700), v.RemoveAll("c"))
	if _, cutErr := v.PowerCut(nil); err != nil || cutErr != nil {
		t.Fatal(err, cutErr)
	}
	want := map[string]string{"a": "/", "b": "/", filepath.Join("b", "file"): "text"}
	if got := filesBelow(t, v, "."); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
