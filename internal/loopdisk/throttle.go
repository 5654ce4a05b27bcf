package loopdisk

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"quoin.dev/quoin/internal/cgroup"
)

// Throttle limits the I/O of the processes in a cgroup on one disk. Start them with the group's Command. A process that waits for the
// limit cannot be killed, so call Lift first. The caller must call Remove.
type Throttle struct {
	*cgroup.Group
	disk *Disk
}

// NewThrottle creates a throttle that does not limit I/O yet. A memory limit of 0 is none.
func (d *Disk) NewThrottle(memoryBytes int64) (*Throttle, error) {
	group, err := cgroup.NewForDevice(memoryBytes, d.Device)
	if err != nil {
		return nil, err
	}
	return &Throttle{group, d}, nil
}

// CheckThrottle returns an error that says why this process cannot throttle a disk.
func CheckThrottle() (err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("a throttled disk needs Linux, root, mkfs.ext4, a loop device and the cgroup controller blkio or io: %w", err)
		}
	}()
	dir, err := os.MkdirTemp("", "quoin-throttle-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	d, err := Mount(filepath.Join(dir, "disk"))
	if err != nil {
		return err
	}
	t, err := d.NewThrottle(0)
	if err == nil {
		err = t.Remove()
	}
	return errors.Join(err, d.Unmount())
}

// Lift removes the limit.
func (t *Throttle) Lift() error { return t.LimitIO(cgroup.IOLimit{}) }

// Limit replaces the limit, also while the processes run. verify describes their writes since then. It returns an error unless their
// rate was close to the limit: far below it, the limit has not mattered, and far above it, the writes have bypassed it.
func (t *Throttle) Limit(l cgroup.IOLimit) (verify func() (evidence string, err error), err error) {
	if err := t.LimitIO(l); err != nil {
		return nil, err
	}
	began := time.Now()
	submittedBefore, completedBefore, err := t.counters()
	if err != nil {
		return nil, err
	}
	return func() (string, error) {
		submitted, completed, err := t.counters()
		if err != nil {
			return "", err
		}
		return checkRate(subtract(submitted, submittedBefore), subtract(completed, completedBefore), time.Since(began), l.Write)
	}, nil
}

func (t *Throttle) counters() (submitted, completed cgroup.IO, err error) {
	submitted, submittedErr := t.Submitted()
	stat, err := t.disk.stat()
	return submitted, cgroup.IO{Bytes: stat.bytes, Operations: stat.writes}, errors.Join(submittedErr, err)
}

// The bounds on the share of its limit that a busy process uses.
const leastShare, mostShare = 0.25, 2

// checkRate gets the counters of the group, which include writes that still wait, and those of the device, which include the kernel's.
func checkRate(submitted, completed cgroup.IO, elapsed time.Duration, limit cgroup.IO) (evidence string, err error) {
	rate := func(n int64) float64 { return float64(n) / elapsed.Seconds() }
	share := func(of cgroup.IO) (most float64) {
		if limit.Bytes > 0 {
			most = rate(of.Bytes) / float64(limit.Bytes)
		}
		if limit.Operations > 0 {
			most = max(most, rate(of.Operations)/float64(limit.Operations))
		}
		return most
	}
	written := cgroup.IO{Bytes: min(submitted.Bytes, completed.Bytes), Operations: min(submitted.Operations, completed.Operations)}
	evidence = fmt.Sprintf("%.2f MB/s in %.0f writes a second, %.0f%% of the limit", rate(written.Bytes)/1e6, rate(written.Operations), 100*share(written))
	// A large write waits for its whole share before any of it completes, so what waits counts towards the lower bound.
	if share(submitted) < leastShare || share(written) > mostShare {
		return "", fmt.Errorf("the throttle has not set the pace: the process wrote %s", evidence)
	}
	return evidence, nil
}

func subtract(a, b cgroup.IO) cgroup.IO {
	return cgroup.IO{Bytes: a.Bytes - b.Bytes, Operations: a.Operations - b.Operations}
}
