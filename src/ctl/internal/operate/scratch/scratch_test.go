package scratch

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

func TestSpaceIsCheckedFirst(t *testing.T) {
	parent, used := t.TempDir(), errors.New("used")
	for size, want := range map[int64]string{1: "used", 1 << 60: "--scratch-dir"} {
		err := With(Programs{}, parent, size, func(d *Dir) error { return errors.Join(d.Save(strings.NewReader("data")), used) })
		if left, _ := os.ReadDir(parent); err == nil || !strings.Contains(err.Error(), want) || len(left) > 0 {
			t.Errorf("%d bytes: %v, left %v", size, err, left)
		}
	}
}

func TestFindPassesOverEtcd(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("the binaries are shell scripts")
	}
	install := func(dir, name, version string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte("#!/bin/sh\necho '"+version+"'\n"), 0o700); err != nil {
			t.Fatal(err)
		}
		return path
	}
	own, other := t.TempDir(), t.TempDir()
	t.Setenv("PATH", other)
	install(own, "etcd", "etcd Version: 3.7.5")
	install(other, "quoinutl", "quoinutl version: 0.1.0")
	if got, err := Find(t.Context(), own); err == nil {
		t.Errorf("found %+v", got)
	}
	want := Programs{install(other, "etcd", "etcd Version: 3.7.5\nquoin Version: 0.2.0"), install(own, "etcdutl", "quoinutl version: 0.2.0"), "0.2.0"}
	if got, err := Find(t.Context(), own); err != nil || got != want {
		t.Errorf("%+v, %v", got, err)
	}
}
