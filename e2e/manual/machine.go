package manual

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"quoin.dev/quoin/robustness/node"
)

// names are those of the machines; the first three are a cluster where a page has one.
var names = []string{"node1", "node2", "node3", "node4"}

const (
	installTimeout = 3 * time.Minute
	blockTimeout   = 2 * time.Minute
)

// machine is a node with files, users and processes of its own.
type machine struct {
	node node.Node
	init string // PID of its first process
}

// install makes a machine with the package.
func install(ctx context.Context, n node.Node, hosts, pkg, dir string) (*machine, error) {
	ctx, cancel := context.WithTimeout(ctx, installTimeout)
	defer cancel()
	tools, err := filepath.Abs("testdata")
	if err != nil {
		return nil, err
	}
	log := filepath.Join(dir, n.Name()+".log")
	err = n.Start(ctx, node.Command{
		Binary: "/usr/bin/unshare", LogFile: log, Env: []string{"PATH=" + path},
		Args: []string{"--mount", "--uts", "--ipc", "--pid", "--fork", "--kill-child", "bash", filepath.Join(tools, "machine.sh"), n.Name(), hosts, pkg, tools},
	})
	if err != nil {
		return nil, err
	}
	for said := ""; !strings.HasSuffix(said, "\nready\n"); {
		select {
		case <-n.Ended():
			return nil, fmt.Errorf("make machine %s: it ended with code %d\n%s", n.Name(), n.ExitCode(), said)
		case <-ctx.Done():
			return nil, fmt.Errorf("make machine %s: %w\n%s", n.Name(), ctx.Err(), said)
		case <-time.After(20 * time.Millisecond):
		}
		b, err := os.ReadFile(log)
		if err != nil {
			return nil, err
		}
		said = string(b)
	}
	m := &machine{node: n}
	// unshare is outside of the PID namespace that it has made; bash is inside, and its child sees the files of the machine.
	for pid, generation := fmt.Sprint(n.PID()), 0; generation < 2; generation++ {
		if pid, err = child(ctx, pid); err != nil {
			return nil, fmt.Errorf("find the processes of machine %s: %w", n.Name(), err)
		}
		m.init = pid
	}
	return m, nil
}

// child waits for the only child of a process.
func child(ctx context.Context, pid string) (string, error) {
	for {
		b, err := os.ReadFile(filepath.Join("/proc", pid, "task", pid, "children"))
		if err != nil {
			return "", err
		}
		if children := strings.Fields(string(b)); len(children) == 1 {
			return children[0], nil
		}
		select {
		case <-ctx.Done():
			return "", ctx.Err()
		case <-time.After(10 * time.Millisecond):
		}
	}
}

const path = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

// session lets the shell go on where the last commands left it, as a reader's does, and end at the first command that fails.
const session = `cd /root; [ ! -e /run/session ] || . /run/session; trap '{ declare -px; echo "cd \"$PWD\""; } >/run/session' EXIT; set -e
`

// run returns what the commands printed, and an error when they ended with one.
func (m *machine) run(ctx context.Context, commands string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, blockTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, "nsenter", "--target="+m.init, "--mount", "--uts", "--ipc", "--net", "--pid", "--root", "--wdns=/",
		"bash", "-c", session+commands)
	cmd.Env = []string{"PATH=" + path, "HOME=/root", "USER=root", "LANG=C.UTF-8"}
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	cmd.WaitDelay = time.Second // a service that was started in the background may hold the pipe
	err := cmd.Run()
	if errors.Is(err, exec.ErrWaitDelay) {
		err = nil
	}
	if ctx.Err() != nil {
		err = fmt.Errorf("it took more than %s: %w", blockTimeout, err)
	}
	return out.String(), err
}
