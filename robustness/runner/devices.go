//go:build linux

package runner

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"quoin.dev/quoin/internal/cgroup"
	"quoin.dev/quoin/internal/loopdisk"
	"quoin.dev/quoin/robustness/cluster"
)

// devices gives each member ext4 on a loop device. The fault-injecting file system cannot serve for that: its writes are the lab's, and
// no cgroup of a member could limit them. The maps are keyed by member name, and do not change after the cluster is created.
type devices struct {
	dir       string // the run directory
	disks     map[string]*loopdisk.Disk
	throttles map[string]*loopdisk.Throttle
}

func newDevices(dir string) *devices {
	return &devices{dir: dir, disks: map[string]*loopdisk.Disk{}, throttles: map[string]*loopdisk.Throttle{}}
}

// add mounts the device of a member, and returns the cgroup for its processes, which the caller must remove.
func (d *devices) add(name string) (*cgroup.Group, error) {
	// With this name, removeData deletes what a killed lab has left.
	mountpoint, err := filepath.Abs(filepath.Join(d.dir, name+".data.device"))
	if err != nil {
		return nil, err
	}
	disk, err := loopdisk.Mount(mountpoint)
	if err != nil {
		return nil, err
	}
	d.disks[name] = disk
	throttle, err := disk.NewThrottle(0)
	if err != nil {
		return nil, err
	}
	d.throttles[name] = throttle
	return throttle.Group, nil
}

// dataDir implements cluster.Options.Disk. The backing directory stays empty until copyData.
func (d *devices) dataDir(name, _ string) (string, error) {
	dir := filepath.Join(d.disks[name].Dir, "data")
	return dir, os.Mkdir(dir, 0o700)
}

// copyData copies the data of stopped members to the run directory, where the checks read it and a failed run keeps it.
func (d *devices) copyData(members []*cluster.Member) error {
	for _, m := range members {
		if err := os.CopyFS(m.DataDir(), os.DirFS(filepath.Join(d.disks[m.Name].Dir, "data"))); err != nil {
			return fmt.Errorf("copy the data of %s from its device: %w", m.Name, err)
		}
	}
	return nil
}

// remove unmounts the devices and deletes their images.
func (d *devices) remove() (err error) {
	for _, disk := range d.disks {
		err = errors.Join(err, disk.Unmount(), os.Remove(disk.Dir), os.Remove(disk.Dir+".img"))
	}
	return err
}
