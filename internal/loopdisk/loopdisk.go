// Package loopdisk mounts ext4 on a loop device, to count, freeze or throttle what one member writes. It needs root on Linux.
package loopdisk

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"quoin.dev/quoin/internal/undo"
)

// Disk is a mounted file system.
type Disk struct {
	Dir    string
	Device string // major:minor

	unmount func() error
	thaw    func() error // nil unless the disk is frozen
}

// Mount creates the directory dir and a sparse image of 128 GiB next to it. The caller must call Unmount before it deletes them.
// The disk is also unmounted when this process exits, even if it is killed.
func Mount(dir string) (*Disk, error) {
	image := dir + ".img"
	if err := os.Mkdir(dir, 0o700); err != nil {
		return nil, err
	}
	if err := run("mkfs.ext4", "-q", "-T", "largefile4", "-J", "size=128", "-E", "lazy_journal_init=1", image, "128G"); err != nil {
		return nil, err
	}
	// Without noinit_itable, the kernel would write inode tables during the measurement.
	if err := run("mount", "-o", "loop,noinit_itable", image, dir); err != nil {
		return nil, err
	}
	unmount, err := undo.AtExit(`umount --lazy "$1"`, dir)
	if err != nil {
		return nil, errors.Join(err, run("umount", "--lazy", dir))
	}
	d := &Disk{Dir: dir, unmount: unmount}
	var stat unix.Stat_t
	if err := unix.Stat(dir, &stat); err != nil {
		return nil, errors.Join(err, d.Unmount())
	}
	d.Device = device(&stat)
	return d, nil
}

// Unmount also frees the loop device, as soon as no file on it is open.
func (d *Disk) Unmount() error { return d.unmount() }

// freezeScript keeps the file system of descriptor 3 frozen until its input ends. The kernel closes that input if this process dies,
// so that not even SIGKILL leaves a frozen file system behind.
const freezeScript = `trap '' HUP INT QUIT TERM PIPE
fsfreeze --freeze /proc/self/fd/3 || exit
echo frozen
read -r _
fsfreeze --unfreeze /proc/self/fd/3`

// Freeze blocks all writes until Thaw, or until this process exits. A process that is blocked cannot be killed.
func (d *Disk) Freeze() error {
	dir, err := os.Open(d.Dir)
	if err != nil {
		return err
	}
	defer dir.Close()
	// Without the mount, fsfreeze would freeze the file system that holds the directory.
	var stat unix.Stat_t
	if err := unix.Fstat(int(dir.Fd()), &stat); err != nil {
		return err
	}
	if device(&stat) != d.Device {
		return fmt.Errorf("freeze %s: the loop device is not mounted there", d.Dir)
	}
	var stderr bytes.Buffer
	cmd := exec.Command("sh", "-c", freezeScript)
	cmd.ExtraFiles, cmd.Stderr, cmd.SysProcAttr = []*os.File{dir}, &stderr, &syscall.SysProcAttr{Setpgid: true}
	input, inputErr := cmd.StdinPipe()
	output, outputErr := cmd.StdoutPipe()
	if err := errors.Join(inputErr, outputErr); err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	thaw := func() error {
		if err := errors.Join(input.Close(), cmd.Wait()); err != nil {
			return fmt.Errorf("fsfreeze: %w: %s", err, bytes.TrimSpace(stderr.Bytes()))
		}
		return nil
	}
	if _, err := fmt.Fscanln(output, new(string)); err != nil {
		return cmp.Or(thaw(), err)
	}
	d.thaw = thaw
	return nil
}

// Thaw does nothing unless the disk is frozen.
func (d *Disk) Thaw() error {
	thaw := d.thaw
	if thaw == nil {
		return nil
	}
	d.thaw = nil
	return thaw()
}

func device(stat *unix.Stat_t) string {
	return fmt.Sprintf("%d:%d", unix.Major(uint64(stat.Dev)), unix.Minor(uint64(stat.Dev)))
}

// run runs a command in its own process group, so that Ctrl-C cannot leave its outcome unknown.
func run(name string, args ...string) error {
	cmd := exec.Command(name, args...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", name, err, bytes.TrimSpace(out))
	}
	return nil
}

// Written returns the device's counters, which include the journal. They need not start at zero.
func (d *Disk) Written() (bytes, flushes int64, err error) {
	s, err := d.stat()
	return s.bytes, s.flushes, err
}

type deviceStat struct{ writes, bytes, flushes int64 }

func (d *Disk) stat() (deviceStat, error) {
	// See Documentation/block/stat.rst in Linux.
	const writesField, mergesField, sectorsField, flushesField, sectorBytes = 4, 5, 6, 15, 512
	data, err := os.ReadFile("/sys/dev/block/" + d.Device + "/stat")
	if err != nil {
		return deviceStat{}, err
	}
	var fields []int64
	for text := range strings.FieldsSeq(string(data)) {
		n, err := strconv.ParseInt(text, 10, 64)
		if err != nil {
			return deviceStat{}, err
		}
		fields = append(fields, n)
	}
	if len(fields) <= flushesField {
		return deviceStat{}, errors.New("counting flushes needs Linux 5.5 or later")
	}
	return deviceStat{fields[writesField] + fields[mergesField], fields[sectorsField] * sectorBytes, fields[flushesField]}, nil
}
