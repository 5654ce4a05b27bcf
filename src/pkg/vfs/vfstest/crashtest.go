// Package vfstest provides file systems that simulate power loss and disk faults.
//
// Mem tracks what would survive a power loss, and Volatile does so for real files. Fault wraps another FS and injects faults.
// Each interrupts the code under test at each of its file operations, with an error, a kill or a power cut.
package vfstest

import (
	"fmt"
	"io"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"

	"quoin.dev/pkg/vfs"
)

// WALDir is the directory for the WAL in Disk.WALFS.
const WALDir = "/wal"

// A fault is one way to interrupt a process.
type fault struct {
	name              string
	dataOps, walOps   []Op // at which it strikes
	fatal             bool // all later operations fail too
	loseData, loseWAL bool // what is not synced
}

var (
	syncs   = []Op{OpSync, OpSyncDir}
	changes = []Op{OpSync, OpSyncDir, OpWrite, OpRename, OpRemove, OpMkdir}

	// A power cut that loses everything leaves the same files anywhere between two syncs.
	faults = []fault{
		{name: "error", dataOps: []Op{""}, walOps: syncs},
		{name: "kill", dataOps: changes, walOps: changes, fatal: true},
		{name: "power cut", dataOps: syncs, walOps: syncs, fatal: true, loseData: true, loseWAL: true},
		{name: "power cut that spares the WAL", dataOps: syncs, walOps: syncs, fatal: true, loseData: true},
	}
)

// Disk is the storage of a member whose WAL has its own device. Its methods replace FS and WALFS.
type Disk struct {
	DataDir   string // in FS; it does not exist at first
	FS, WALFS vfs.FS

	t     *testing.T
	data  *Volatile
	wal   *Mem
	fault fault
	left  atomic.Int64 // operations until the fault; negative once it has struck
}

// Each runs test on a new Disk for each kind of fault and each operation, and then with a fault after the last operation. test must call
// Disk.Interrupt once. It runs in a synctest bubble, so that waiting for a file lock takes no time.
func Each(t *testing.T, test func(*testing.T, *Disk)) {
	for _, f := range faults {
		for n, more := int64(0), true; more; n++ {
			d := &Disk{fault: f, wal: NewMem()}
			d.left.Store(n)
			passed := t.Run(fmt.Sprint(f.name, " at ", n), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					dir := t.TempDir()
					d.t, d.DataDir, d.data = t, filepath.Join(dir, "data"), NewVolatile(vfs.NoSync(vfs.OS()), filepath.Join(dir, "undo"))
					d.FS, d.WALFS = d.data, d.wal
					test(t, d)
				})
				if n == 0 && d.left.Load() >= 0 {
					t.Error("the test has no file operation to interrupt")
				}
			})
			more = passed && d.left.Load() < 0
		}
	}
}

// Interrupt runs f as a process that suffers the fault and exits. It reports whether f succeeded.
func (d *Disk) Interrupt(f func() error) bool {
	d.t.Helper()
	d.FS, d.WALFS = d.inject(d.data, d.fault.dataOps), d.inject(d.wal, d.fault.walOps)
	err := f()
	if err != nil && d.left.Load() >= 0 {
		d.t.Fatalf("failed without a fault: %v", err)
	}
	d.t.Log("result of the interrupted process:", err)
	d.restart(d.fault.loseData, d.fault.loseWAL)
	return err == nil
}

func (d *Disk) inject(next vfs.FS, ops []Op) vfs.FS {
	failIf := func(failed bool) error {
		if failed {
			return syscall.EIO
		}
		return nil
	}
	fsys := NewFault(next, Rule{Fail: func() error { return failIf(d.fault.fatal && d.left.Load() < 0) }})
	for _, op := range ops {
		fsys.Add(Rule{Op: op, Fail: func() error { return failIf(d.left.Add(-1) == -1) }})
	}
	return fsys
}

// PowerCut loses everything that is not synced.
func (d *Disk) PowerCut() { d.restart(true, true) }

func (d *Disk) restart(loseData, loseWAL bool) {
	if d.wal.Kill(); loseWAL {
		d.wal = d.wal.PowerCut(nil)
	}
	if loseData {
		if _, err := d.data.PowerCut(nil); err != nil {
			d.t.Fatal(err)
		}
	}
	d.FS, d.WALFS = d.data, d.wal
}

// WriteFile durably creates a file and its directory.
func WriteFile(t *testing.T, fsys vfs.FS, path, text string) {
	t.Helper()
	err := vfs.MkdirAll(fsys, filepath.Dir(path), 0o700)
	if err == nil {
		err = vfs.WriteFile(fsys, path, path+".part", 0o600, func(w io.Writer) error {
			_, err := io.WriteString(w, text)
			return err
		})
	}
	if err != nil {
		t.Fatal(err)
	}
}

// WithoutDirSync makes SyncDir fail, so that an atomic write ends as if the process was killed after its rename.
func WithoutDirSync(fsys vfs.FS) vfs.FS {
	return NewFault(fsys, Rule{Op: OpSyncDir, Err: syscall.EIO})
}
