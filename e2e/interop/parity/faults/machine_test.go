package faults

import (
	"errors"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"quoin.dev/quoin/internal/cgroup"
	"quoin.dev/quoin/internal/loopdisk"
	"quoin.dev/quoin/internal/slowsync"
)

// TestMain also is the wrapper that delays a member's syncs.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == slowsync.Command {
		if err := slowsync.Main(os.Args[2:]); err != nil {
			log.Fatal(err)
		}
		return
	}
	m.Run()
}

// useMemoryForData puts temporary directories on tmpfs if it is large enough. Members on one disk would delay each other's syncs.
func useMemoryForData(t *testing.T, clusters int) {
	const dir, bytesPerCluster = "/dev/shm", 512 << 20 // etcd preallocates 128 MB of WAL for each member
	var stat syscall.Statfs_t
	if os.Getenv("TMPDIR") == "" && syscall.Statfs(dir, &stat) == nil && stat.Bavail*uint64(stat.Bsize) >= uint64(clusters)*bytesPerCluster {
		t.Setenv("TMPDIR", dir)
	}
}

func needSlowSyncs(t *testing.T) {
	wrapper, err := slowsync.Wrapper(filepath.Join(t.TempDir(), "delay"))
	must(t, err)
	if out, err := exec.CommandContext(t.Context(), wrapper[0], append(wrapper[1:], "true")...).CombinedOutput(); err != nil {
		t.Skipf("a slow disk needs the seccomp notifications of Linux 5.19: %v: %s", err, out)
	}
}

func needFrozenDisks(t *testing.T) {
	disk, err := loopdisk.Mount(filepath.Join(t.TempDir(), "disk"))
	if err == nil {
		err = errors.Join(disk.Freeze(), disk.Thaw(), disk.Unmount())
	}
	if err != nil {
		t.Skipf("a frozen disk needs Linux, root, a loop device and fsfreeze: %v", err)
	}
}

func needThrottledDisks(t *testing.T) {
	if err := loopdisk.CheckThrottle(); err != nil {
		t.Skip(err)
	}
}

func needCPUQuotas(t *testing.T) {
	group, err := cgroup.NewForCPU(0)
	if err != nil {
		t.Skip(err)
	}
	must(t, group.Remove())
}
