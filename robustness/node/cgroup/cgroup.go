// Package cgroup limits the memory and the I/O of processes as a container does, with a Linux control group of version 1 or 2.
package cgroup

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

const (
	mountpoint = "/sys/fs/cgroup"
	// removeTimeout bounds the wait for processes that are exiting.
	removeTimeout = 10 * time.Second
)

// Group is a memory cgroup without swap.
type Group struct {
	dir      string
	v2       bool
	blkioDir string // version 1 has a separate hierarchy for LimitIO
}

// Check returns an error if this process cannot create a group.
func Check() error {
	g, err := New(1 << 30)
	if err != nil {
		return err
	}
	return g.Remove()
}

// New creates a group as close to the cgroup of this process as the kernel allows. A limit of 0 is none. The caller must remove it.
func New(limitBytes int64) (*Group, error) {
	g, err := create(limitBytes)
	if err != nil {
		return nil, fmt.Errorf("create a memory cgroup: %w", err)
	}
	return g, nil
}

func create(limitBytes int64) (*Group, error) {
	self, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		return nil, err
	}
	parent, v2, err := findParent(mountpoint, string(self))
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp(parent, "quoin-")
	if err != nil {
		return nil, err
	}
	g := &Group{dir: dir, v2: v2}
	if err := g.limit(limitBytes); err != nil {
		return nil, errors.Join(err, g.Remove())
	}
	return g, nil
}

// findParent returns the directory for new groups. self is the content of /proc/self/cgroup; see cgroups(7).
func findParent(root, self string) (dir string, v2 bool, err error) {
	unified := ""
	for line := range strings.Lines(self) {
		fields := strings.SplitN(strings.TrimSpace(line), ":", 3)
		switch {
		case len(fields) < 3:
		case slices.Contains(strings.Split(fields[1], ","), "memory"):
			dir = filepath.Join(root, "memory", fields[2])
			if _, err := os.Stat(dir); err != nil {
				dir = filepath.Join(root, "memory") // a container has only its own part of the hierarchy
			}
			return dir, false, nil
		case fields[0] == "0":
			unified = filepath.Join(root, fields[2])
		}
	}
	// In version 2, a cgroup that has processes cannot pass a controller to its children.
	for dir = unified; strings.HasPrefix(dir, root); dir = filepath.Dir(dir) {
		controllers, _ := os.ReadFile(filepath.Join(dir, "cgroup.subtree_control"))
		if slices.Contains(strings.Fields(string(controllers)), "memory") {
			return dir, true, nil
		}
	}
	return "", false, errors.New("the memory controller is not enabled")
}

func (g *Group) limit(limitBytes int64) error {
	if limitBytes == 0 {
		return nil
	}
	limit := strconv.FormatInt(limitBytes, 10)
	memoryFile, swapFile, swap := "memory.limit_in_bytes", "memory.memsw.limit_in_bytes", limit // memory and swap together
	if g.v2 {
		memoryFile, swapFile, swap = "memory.max", "memory.swap.max", "0"
	}
	if err := os.WriteFile(filepath.Join(g.dir, memoryFile), []byte(limit), 0o644); err != nil {
		return err
	}
	if _, err := os.Stat(filepath.Join(g.dir, swapFile)); err == nil {
		return os.WriteFile(filepath.Join(g.dir, swapFile), []byte(swap), 0o644)
	}
	// The kernel does not account for swap, which is harmless only if there is none. The first line is a header.
	if swaps, _ := os.ReadFile("/proc/swaps"); strings.Count(string(swaps), "\n") > 1 {
		return errors.New("swap is enabled and the kernel cannot limit it")
	}
	return nil
}

// Command returns a command line that joins the group and then executes argv in the same process, so that a server finds its limit at
// startup. If maxFiles is positive, it also limits the number of open files.
func (g *Group) Command(maxFiles int, argv ...string) []string {
	script := `echo $$ >"$0" && `
	if g.blkioDir != "" {
		script += "echo $$ >" + filepath.Join(g.blkioDir, "cgroup.procs") + " && "
	}
	if maxFiles > 0 {
		script += fmt.Sprintf("ulimit -n %d && ", maxFiles)
	}
	return append([]string{"/bin/sh", "-c", script + `exec "$@"`, filepath.Join(g.dir, "cgroup.procs")}, argv...)
}

// Kills returns the number of processes that the kernel has killed in the group because it ran out of memory.
func (g *Group) Kills() (int64, error) {
	if g.v2 {
		return g.read("memory.events", "oom_kill")
	}
	return g.read("memory.oom_control", "oom_kill")
}

// AnonBytes returns the anonymous memory of the group. Unlike the page cache, the kernel cannot reclaim it.
func (g *Group) AnonBytes() (int64, error) {
	if g.v2 {
		return g.read("memory.stat", "anon")
	}
	return g.read("memory.stat", "rss")
}

func (g *Group) read(file, key string) (int64, error) {
	path := filepath.Join(g.dir, file)
	data, err := os.ReadFile(path)
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(string(data)) {
		if value, ok := strings.CutPrefix(line, key+" "); ok {
			return strconv.ParseInt(strings.TrimSpace(value), 10, 64)
		}
	}
	return 0, fmt.Errorf("%s has no %s", path, key)
}

// Remove deletes the group. Its processes must have exited or been killed.
func (g *Group) Remove() error {
	if g.blkioDir != "" {
		return errors.Join(remove(g.blkioDir), remove(g.dir))
	}
	return remove(g.dir)
}

func remove(dir string) error {
	for deadline := time.Now().Add(removeTimeout); ; time.Sleep(10 * time.Millisecond) {
		err := os.Remove(dir)
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if !errors.Is(err, syscall.EBUSY) || time.Now().After(deadline) {
			return err
		}
	}
}
