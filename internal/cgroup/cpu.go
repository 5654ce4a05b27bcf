package cgroup

import (
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"time"
)

// cpuPeriod is the period of a CPU quota. It is the default of the kernel and of Kubernetes.
const cpuPeriod = 100 * time.Millisecond

// LimitCPU replaces the quota of a group from NewForCPU. It is a percentage of one CPU, and 0 is no limit.
func (g *Group) LimitCPU(percent int) error {
	if g.cpuDir == "" {
		return errors.New("the cgroup has no CPU controller")
	}
	period := cpuPeriod.Microseconds()
	quota := period * int64(percent) / 100
	if g.v2 {
		return apply([]setting{{filepath.Join(g.cpuDir, "cpu.max"), fmt.Sprint(orMax(quota), " ", period)}})
	}
	if quota == 0 {
		quota = -1
	}
	return apply([]setting{
		{filepath.Join(g.cpuDir, "cpu.cfs_period_us"), fmt.Sprint(period)},
		{filepath.Join(g.cpuDir, "cpu.cfs_quota_us"), fmt.Sprint(quota)},
	})
}

// CPUPeriods returns the number of periods in which the group has run with a quota, and the number of those in which it was throttled.
func (g *Group) CPUPeriods() (all, throttled int64, err error) {
	stat := filepath.Join(g.cpuDir, "cpu.stat")
	all, allErr := readKey(stat, "nr_periods")
	throttled, err = readKey(stat, "nr_throttled")
	return all, throttled, errors.Join(allErr, err)
}

// Starve sets a quota, and starts a busy loop in the group that uses it up. The group's other processes then run for only that part of
// each period, however little they need. end reverts both, and fails unless the group was throttled in at least a quarter of the periods.
func (g *Group) Starve(percent int) (end func() (evidence string, err error), err error) {
	verify, err := g.WatchThrottling()
	if err != nil {
		return nil, err
	}
	if err := g.LimitCPU(percent); err != nil {
		return nil, err
	}
	line := g.Command(0, "/bin/sh", "-c", `while kill -0 "$PPID"; do :; done`) // It also ends if this process is killed.
	loop := exec.Command(line[0], line[1:]...)
	if err := loop.Start(); err != nil {
		return nil, errors.Join(err, g.LimitCPU(0))
	}
	return func() (string, error) {
		evidence, err := verify()
		err = errors.Join(err, loop.Process.Kill(), g.LimitCPU(0))
		_ = loop.Wait() // It was killed.
		return evidence, err
	}, nil
}

// WatchThrottling returns a function that fails unless the group has since been throttled in at least a quarter of the periods.
func (g *Group) WatchThrottling() (verify func() (evidence string, err error), err error) {
	allBefore, throttledBefore, err := g.CPUPeriods()
	if err != nil {
		return nil, err
	}
	return func() (string, error) {
		all, throttled, err := g.CPUPeriods()
		all, throttled = all-allBefore, throttled-throttledBefore
		evidence := fmt.Sprintf("throttled in %d of %d periods", throttled, all)
		if err == nil && (throttled == 0 || 4*throttled < all) {
			err = errors.New(evidence)
		}
		return evidence, err
	}, nil
}
