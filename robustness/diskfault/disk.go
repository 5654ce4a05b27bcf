//go:build linux

// Package diskfault is a fault-injecting FUSE file system. It fails, blocks or delays calls on request, and tracks which data a power
// failure would lose.
//
// # Durability
//
// Every write goes to the backing directory immediately, and the file system keeps an undo record until the next sync. The backing
// directory is therefore what a process sees, and the undo records lead back to what a disk would hold after a power cut. Syncing a file
// makes only its data durable. Its name needs a sync of its directory, and that directory's name needs a sync of the parent. POSIX
// guarantees no more. Options.OneJournal selects the more forgiving behavior of ext4.
//
// A rename is atomic, even between two directories. A sync of either directory makes it durable, along with the changes that it depends on.
// Changes of mode, owner and times are not journaled, so they always survive. So does everything that was in the backing directory before
// the mount.
//
// # Rules for callers
//
// The process that mounted a disk must never open a file through the mount, because the Go runtime would deadlock. It uses the backing
// directory instead, which it may modify while no process uses the disk.
package diskfault

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// Options configure a disk.
type Options struct {
	// Backing is the directory that holds the files. Removed files that a power cut may restore are kept in Backing + ".aside".
	Backing string
	// Mountpoint is the empty directory to mount the disk on.
	Mountpoint string
	// OneJournal makes all directory changes durable with any sync, as file systems with a single journal do. Without it, a change is
	// durable only after a sync of its directory.
	OneJournal bool
	// JournalBytes bounds the memory for undo records. The default, 0, means 256 MiB. Beyond the limit, changes are treated as synced one
	// file at a time, as if the kernel had written them back. Overflows counts these events.
	JournalBytes int64
}

const defaultJournalBytes = 256 << 20

// Disk is a mounted file system. It is safe for concurrent use.
type Disk struct {
	options Options
	server  *fuse.Server
	served  chan struct{} // closed when the server has responded to its last call

	rules    rules
	space    space
	budget   budget
	names    *names
	contents contents
	tree     tree
	handles  handles

	// gate is read-locked while a call reads or changes the backing directory, and write-locked by a power cut. It is acquired before all
	// other locks, and is never held while a rule blocks or delays a call.
	gate sync.RWMutex
	// boots counts the power cuts. Handles that were opened before the latest one are invalid.
	boots atomic.Uint64

	closing   chan struct{} // closed at the start of Unmount, to wake all blocked calls
	closeOnce sync.Once
}

// Mount makes the backing directory visible at the mountpoint. It needs root and /dev/fuse.
func Mount(o Options) (*Disk, error) {
	o.JournalBytes = cmp.Or(o.JournalBytes, defaultJournalBytes)
	d := &Disk{options: o, served: make(chan struct{}), closing: make(chan struct{})}
	if err := d.open(); err != nil {
		return nil, fmt.Errorf("diskfault: mount %s (disk faults need /dev/fuse): %w", o.Mountpoint, errors.Join(err, d.release()))
	}
	go func() {
		d.server.Serve()
		close(d.served)
	}()
	return d, nil
}

// Options returns the options of the disk.
func (d *Disk) Options() Options { return d.options }

func (d *Disk) open() error {
	if err := detachDead(d.options.Mountpoint); err != nil {
		return err
	}
	d.budget.limit = d.options.JournalBytes
	var err error
	if d.names, err = openNames(d.options.Backing+".aside", &d.budget, &d.space); err != nil {
		return err
	}
	d.contents.budget, d.contents.space = &d.budget, &d.space
	if err := d.tree.open(d.options.Backing); err != nil {
		return err
	}
	// Prevent forks between opening /dev/fuse and marking it close-on-exec. A child that inherited the descriptor would keep the file
	// system alive after this process exits.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	d.server, err = fuse.NewServer(&volume{fuse.NewDefaultRawFileSystem(), d}, d.options.Mountpoint, &fuse.MountOptions{
		Name: "quoinlab", FsName: filepath.Base(d.options.Backing),
		AllowOther: true, DirectMountStrict: true,
		Options:            []string{"default_permissions"},
		DisableXAttrs:      true,
		DisableReadDirPlus: true,
		// The kernel drops a file's cached pages when the file is opened, and does not cache names or attributes. It must not also drop
		// pages after every write, which it would mistake for an external modification.
		ExplicitDataCacheControl: true,
		// The only messages would be about failed replies to processes that were killed during a call.
		Logger:       log.New(io.Discard, "", 0),
		PanicHandler: func(what any) fuse.Status { panic(what) },
	})
	if err != nil {
		return err
	}
	if err := setDevicesCloseOnExec(); err != nil {
		return errors.Join(err, unix.Unmount(d.options.Mountpoint, unix.MNT_DETACH))
	}
	return nil
}

// setDevicesCloseOnExec keeps child processes from inheriting /dev/fuse descriptors. The FUSE library does not do this.
func setDevicesCloseOnExec() error {
	const dir = "/proc/self/fd"
	open, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range open {
		fd, err := strconv.Atoi(e.Name())
		if target, linkErr := os.Readlink(dir + "/" + e.Name()); err == nil && linkErr == nil && target == "/dev/fuse" {
			unix.CloseOnExec(fd)
		}
	}
	return nil
}

// detachDead removes a stale mount that an earlier process left behind.
func detachDead(mountpoint string) error {
	if _, err := os.Stat(mountpoint); !errors.Is(err, syscall.ENOTCONN) {
		return nil
	}
	return os.NewSyscallError("umount", unix.Unmount(mountpoint, unix.MNT_DETACH))
}

// Unmount fails all blocked calls and unmounts the file system, even if processes still use it. Unsynced changes remain in the backing
// directory.
func (d *Disk) Unmount() error {
	var err error
	d.closeOnce.Do(func() {
		close(d.closing)
		if err = unix.Unmount(d.options.Mountpoint, 0); err != nil {
			// The mount is busy. After a forced unmount, further calls from its users fail.
			err = unix.Unmount(d.options.Mountpoint, unix.MNT_FORCE|unix.MNT_DETACH)
		}
		if err == nil {
			<-d.served
		}
		if err = errors.Join(err, d.release()); err != nil {
			err = fmt.Errorf("diskfault: unmount %s: %w", d.options.Mountpoint, err)
		}
	})
	return err
}

// release closes the disk's descriptors for the backing directory, and removes the aside directory.
func (d *Disk) release() error {
	d.handles.close()
	d.contents.close()
	d.tree.close()
	if d.names == nil {
		return nil
	}
	return d.names.close()
}

// Overflows returns how often unsynced changes were treated as synced because they exceeded Options.JournalBytes.
func (d *Disk) Overflows() int64 { return d.budget.overflows.Load() }
