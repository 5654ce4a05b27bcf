//go:build linux

package nodes

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

// Node is one machine.
type Node struct {
	Name, IP string

	number  int
	network *Network
}

func (n *Node) file(name string) string { return filepath.Join(n.network.dir, n.Name, name) }

func (n *Node) init() (process, error) { return recorded(n.file("init.pid")) }

// Path returns where a persistent file of the node is on the real machine.
func (n *Node) Path(path string) string { return filepath.Join(n.file("root"), path) }

// Cgroups returns a path on the real machine to the node's /sys/fs/cgroup. It is valid while the node runs.
func (n *Node) Cgroups() (string, error) {
	init, err := n.init()
	if err != nil {
		return "", err
	}
	return init.proc("root/sys/fs/cgroup"), nil
}

// Running reports whether the node has booted and not crashed.
func (n *Node) Running() bool {
	init, err := n.init()
	if err == nil {
		_, err = os.Stat(init.proc("root/run/booted"))
	}
	return err == nil
}

// Boot starts the node with the files that it had before. It does nothing if the node is running.
func (n *Node) Boot(ctx context.Context) error {
	if n.Running() {
		return nil
	}
	outer, err := n.network.init()
	if err != nil {
		return err
	}
	if err := os.MkdirAll(n.Path("var/log"), 0o755); err != nil {
		return err
	}
	log, err := os.Create(n.Path("var/log/boot.log"))
	if err != nil {
		return err
	}
	defer log.Close()
	cmd := outer.command(ctx, "setsid", "--fork", "bash", filepath.Join(n.network.dir, "scripts", "boot.sh"))
	cmd.Stdout, cmd.Stderr = log, log
	cmd.Env = append(cmd.Env, "dir="+n.network.dir, "name="+n.Name, fmt.Sprint("number=", n.number), fmt.Sprint("count=", len(n.network.Nodes)),
		"subnet="+subnet, "gateway="+gateway, "pod_prefix="+podPrefix)
	if err = cmd.Run(); err == nil {
		err = await(ctx, n.Running)
	}
	if err != nil {
		output, _ := os.ReadFile(log.Name())
		return fmt.Errorf("boot %s: %w\n%s", n.Name, err, output)
	}
	return nil
}

// Crash disconnects the node and then kills all its processes, so its peers see no connection close. Unlike a power failure, it loses no
// data that was written but not synced.
func (n *Node) Crash(ctx context.Context) error {
	outer, err := n.network.init()
	if err != nil {
		return err
	}
	init, err := n.init()
	if err != nil {
		return err
	}
	if out, err := outer.command(ctx, "ip", "link", "delete", n.Name).CombinedOutput(); err != nil {
		return fmt.Errorf("disconnect %s: %w\n%s", n.Name, err, out)
	}
	return init.stop(ctx, syscall.SIGKILL)
}

// Run runs a command on the node and returns its combined output.
func (n *Node) Run(ctx context.Context, args ...string) (string, error) {
	init, err := n.init()
	if err != nil {
		return "", err
	}
	out, err := init.command(ctx, args...).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s on %s: %w\n%s", strings.Join(args, " "), n.Name, err, out)
	}
	return string(out), err
}
