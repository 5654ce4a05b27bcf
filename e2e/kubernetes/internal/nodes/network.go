//go:build linux

// Package nodes runs machines that consist of Linux namespaces, on a private network without a route to the outside.
//
// A supervisor process holds the outer namespaces, which contain the bridge and all nodes. A node has its own namespaces, cgroups and root
// directory within those, and cannot change the kernel settings of the real machine. All state is in one directory, so that several
// processes can use the same network.
package nodes

import (
	"context"
	"embed"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
)

//go:embed scripts
var scripts embed.FS

const (
	// Node n has the address subnet.n, and routes podPrefix.n.0/24.
	subnet    = "10.200.0"
	gateway   = subnet + ".254"
	podPrefix = "10.244"

	maxLogBytes = 64 << 10

	searchPath = "PATH=/shared/bin:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
)

// Network is a set of nodes.
type Network struct {
	Nodes []*Node

	dir      string
	lifeline io.Closer // the supervisor's standard input, if this process started it
}

// Open returns the network in dir, which may or may not be running.
func Open(dir string, count int) *Network {
	w := &Network{dir: dir}
	for number := 1; number <= count; number++ {
		w.Nodes = append(w.Nodes, &Node{Name: fmt.Sprint("node", number), IP: fmt.Sprint(subnet, ".", number), number: number, network: w})
	}
	return w
}

// Shared returns a path below the directory that every node mounts at /shared. A node runs /shared/init.sh when it boots, and has
// /shared/bin in its PATH.
func (w *Network) Shared(path string) string { return filepath.Join(w.dir, "shared", path) }

// Running reports whether the outer namespaces exist.
func (w *Network) Running() bool {
	_, err := w.init()
	return err == nil
}

func (w *Network) init() (process, error) { return recorded(filepath.Join(w.dir, "init.pid")) }

// Start creates the directory, which must not exist, and the outer namespaces. It boots no node. Unless keep is set, everything is
// removed when this process exits, however it exits.
func (w *Network) Start(ctx context.Context, keep bool) error {
	if err := os.Mkdir(w.dir, 0o755); err != nil {
		return err
	}
	// A supervisor that fails removes its log, so the file stays open.
	log, err := os.Create(filepath.Join(w.dir, "supervisor.log"))
	if err == nil {
		defer log.Close()
		err = w.startSupervisor(keep, log)
	}
	if err != nil {
		return errors.Join(err, os.RemoveAll(w.dir))
	}
	if err := await(ctx, w.Running); err != nil {
		output, _ := io.ReadAll(io.NewSectionReader(log, 0, maxLogBytes))
		return errors.Join(fmt.Errorf("create the outer namespaces: %w\n%s", err, output), w.Stop(context.WithoutCancel(ctx)))
	}
	return nil
}

func (w *Network) startSupervisor(keep bool, log *os.File) (err error) {
	if err := errors.Join(os.CopyFS(w.dir, scripts), os.Mkdir(w.Shared(""), 0o755)); err != nil {
		return err
	}
	lifetime := "attached"
	if keep {
		lifetime = "keep"
	}
	cmd := exec.Command("bash", filepath.Join(w.dir, "scripts", "supervise.sh"), w.dir, gateway, lifetime)
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = "/", []string{searchPath}, log, log
	// In its own session, it does not receive the terminal's SIGINT, so an interrupted spec can still collect diagnostics.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if w.lifeline, err = cmd.StdinPipe(); err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	go func() { _ = cmd.Wait() }()
	return nil
}

// Abandon has the same effect on the network as the exit of this process.
func (w *Network) Abandon() {
	if w.lifeline != nil {
		_ = w.lifeline.Close()
	}
}

// Stop kills all nodes, and removes their cgroups and the directory.
func (w *Network) Stop(ctx context.Context) error {
	defer w.Abandon()
	if supervisor, err := recorded(filepath.Join(w.dir, "supervisor.pid")); err == nil {
		if err := supervisor.stop(ctx, syscall.SIGTERM); err != nil {
			return fmt.Errorf("stop the supervisor of %s: %w", w.dir, err)
		}
	}
	if log, err := os.ReadFile(filepath.Join(w.dir, "supervisor.log")); err == nil {
		return fmt.Errorf("the supervisor did not remove %s:\n%s", w.dir, log)
	}
	return nil
}
