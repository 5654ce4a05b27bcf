//go:build linux

package diskfault

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"
)

// call describes a file system call for matching against rules.
type call struct {
	pid    uint32          // ID of the calling thread, or 0 for the kernel itself
	cancel <-chan struct{} // closed when a signal interrupts the call
	op     Op
	path   string
	bytes  int64 // for a file sync, the number of unsynced bytes
}

// applyRules applies the matching rules to a call. It returns the error that the call must fail with, if any, and whether a failed sync
// drops the unsynced data.
func (d *Disk) applyRules(c call) (errno syscall.Errno, drop bool) {
	for _, rule := range d.rules.triggered(c) {
		if rule.Freeze || rule.Delay > 0 {
			if errno := d.wait(c, rule); errno != 0 {
				return errno, false
			}
		}
		if rule.Err != 0 {
			return rule.Err, rule.Drop
		}
	}
	return 0, false
}

// dyingInterval is how often an interrupted call checks whether its process is being killed. It has to poll, because the kernel reports
// only the first signal, and the Go runtime sends nonfatal ones all the time.
const dyingInterval = 10 * time.Millisecond

// wait blocks or delays a call as a rule specifies. As on a real disk, signals do not interrupt the wait. Fatal signals are the exception:
// a process cannot exit until the call returns, so it could otherwise not be killed and restarted.
func (d *Disk) wait(c call, rule *activeRule) syscall.Errno {
	var expired, poll <-chan time.Time
	if !rule.Freeze {
		timer := time.NewTimer(rule.Delay)
		defer timer.Stop()
		expired = timer.C
	}
	cancel := c.cancel
	for {
		select {
		case <-rule.cleared:
			return 0
		case <-expired:
			return 0
		case <-d.closing:
			return syscall.EIO
		case <-cancel:
			cancel = nil
			ticker := time.NewTicker(dyingInterval)
			defer ticker.Stop()
			poll = ticker.C
		case <-poll:
		}
		if cancel == nil && dying(c.pid) {
			return syscall.EINTR
		}
	}
}

// dying reports whether a thread has exited or has a pending SIGKILL. The kernel delivers every fatal signal to a process's threads as SIGKILL.
func dying(tid uint32) bool {
	if tid == 0 {
		return false
	}
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", tid))
	if err != nil {
		return true
	}
	const kill = 1 << (uint(syscall.SIGKILL) - 1)
	for line := range strings.Lines(string(status)) {
		name, value, _ := strings.Cut(line, ":")
		if name != "SigPnd" && name != "ShdPnd" {
			continue
		}
		if pending, err := strconv.ParseUint(strings.TrimSpace(value), 16, 64); err == nil && pending&kill != 0 {
			return true
		}
	}
	return false
}

// admit applies the rules to a call on a node. If it returns OK, it has read-locked d.gate, and the caller must unlock it.
func (d *Disk) admit(cancel <-chan struct{}, header *fuse.InHeader, op Op, n *node, name string) fuse.Status {
	errno, _ := d.admitSync(cancel, header, op, n, name, 0)
	return errno
}

func (d *Disk) admitSync(cancel <-chan struct{}, header *fuse.InHeader, op Op, n *node, name string, bytes int64) (fuse.Status, bool) {
	boot := d.boots.Load()
	if d.rules.nonEmpty.Load() {
		errno, drop := d.applyRules(call{header.Pid, cancel, op, d.tree.path(n, name), bytes})
		if errno != 0 {
			return fuse.Status(errno), drop
		}
	}
	d.gate.RLock()
	if boot != d.boots.Load() {
		d.gate.RUnlock()
		return fuse.EIO, false // the power was cut while the call waited
	}
	return fuse.OK, false
}
