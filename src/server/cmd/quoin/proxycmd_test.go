package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

// TestMain lets copies of the test binary be the two programs, by their names.
func TestMain(m *testing.M) {
	switch strings.TrimSuffix(filepath.Base(os.Args[0]), ".exe") {
	case "etcd":
		code, ok := runProxy(os.Args, os.Stderr)
		if !ok {
			fmt.Println("a member")
		}
		os.Exit(code)
	case "quoin-proxy":
		fmt.Println(filepath.Base(filepath.Dir(os.Args[0])), os.Args[1:])
		os.Exit(7)
	}
	os.Exit(m.Run())
}

// install puts a copy of the test binary into a new directory.
func install(t *testing.T, dir, name string) string {
	t.Helper()
	if runtime.GOOS == "windows" {
		name += ".exe"
	}
	from, err := os.Open(os.Args[0])
	if err != nil {
		t.Fatal(err)
	}
	defer from.Close()
	path := filepath.Join(dir, name)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	to, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY, 0o755)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := io.Copy(to, from); err != nil {
		t.Fatal(err)
	}
	if err := to.Close(); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestRunStartsTheProxy(t *testing.T) {
	top := t.TempDir()
	alone, beside := install(t, filepath.Join(top, "alone"), "etcd"), install(t, filepath.Join(top, "release"), "etcd")
	install(t, filepath.Join(top, "release"), "quoin-proxy")
	install(t, filepath.Join(top, "path"), "quoin-proxy")
	link := filepath.Join(top, "etcd")
	if err := os.Symlink(beside, link); err != nil {
		t.Logf("without a link: %v", err)
		link = beside
	}
	for _, tt := range []struct {
		program, path, args, want string
		code                      int
	}{
		{beside, "path", "gateway start --endpoints=a,b", "release [gateway start --endpoints=a,b]\n", 7},
		{link, "path", "grpc-proxy start", "release [grpc-proxy start]\n", 7},
		{alone, "path", "gateway", "path [gateway]\n", 7},
		{alone, "none", "gateway start", "cannot find quoin-proxy in this executable's directory or in PATH", 1},
		{beside, "path", "--name gateway", "a member\n", 0},
		{beside, "path", "", "a member\n", 0},
	} {
		cmd := exec.Command(tt.program, strings.Fields(tt.args)...)
		cmd.Env = append(os.Environ(), "PATH="+filepath.Join(top, tt.path))
		out, err := cmd.CombinedOutput()
		code := 0
		if exit := (*exec.ExitError)(nil); errors.As(err, &exit) {
			code = exit.ExitCode()
		} else if err != nil {
			t.Fatal(err)
		}
		if code != tt.code || !strings.Contains(string(out), tt.want) {
			t.Errorf("etcd %s: exit code %d, %s", tt.args, code, out)
		}
	}
}

// quoin itself names the other program: see package config.
func TestOnlyUnderTheNameOfEtcd(t *testing.T) {
	if _, ok := runProxy([]string{"/usr/bin/quoin", "gateway", "start"}, io.Discard); ok {
		t.Error("quoin ran a proxy")
	}
}
