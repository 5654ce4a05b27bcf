//go:build unix

package command_test

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"quoin.dev/ctl/command"
)

func TestMovedSnapshotCommandsRunTheUtility(t *testing.T) {
	const utility = `#!/bin/sh
[ "$1" = version ] && echo "quoinutl version: 1" && exit
echo "$@"
[ "$3" != damaged.db ] || exit 7
`
	dir := t.TempDir()
	syscall.ForkLock.RLock() // a child that inherits the open file would make it unexecutable
	err := os.WriteFile(filepath.Join(dir, "quoinutl"), []byte(utility), 0o700)
	syscall.ForkLock.RUnlock()
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir)
	for _, c := range []struct {
		line, want string
		code       int
	}{
		{"--write-out=table snapshot status x.db", "--write-out=table snapshot status x.db", 0},
		{"--endpoints a:1 --debug snapshot --cacert=ca restore x.db --name key", "snapshot restore x.db --name key", 0},
		{"--data-dir d snapshot restore -- --debug", "--data-dir d snapshot restore -- --debug", 0},
		{"snapshot status damaged.db", "snapshot status damaged.db", 7},
		{"snapshot safe x.db", "", 1},
	} {
		r := runProcess(command.Process{Name: "etcdctl", Stdin: strings.NewReader(""), Args: strings.Fields(c.line)})
		if r.code != c.code || strings.TrimSpace(r.stdout) != c.want {
			t.Errorf("%s: %+v, want %q and exit code %d", c.line, r, c.want, c.code)
		}
	}
}
