//go:build linux

package fault

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"

	"quoin.dev/quoin/robustness/cluster"
	"quoin.dev/quoin/robustness/diskfault"
)

// diskKinds are faults of the file system that holds a member's data.
var diskKinds = []Kind{
	{Name: "fsync-error", What: "fails fsync calls and discards the unsynced data", Needs: Needs{Disk: true}, inject: rule(diskfault.Rule{
		Op: diskfault.Fsync, Err: syscall.EIO, Drop: true,
	})},
	{Name: "write-error", What: "fails writes", Needs: Needs{Disk: true}, inject: rule(diskfault.Rule{Op: diskfault.Write, Err: syscall.EIO})},
	{Name: "full-disk", What: "simulates a full disk: no file can grow", Needs: Needs{Disk: true}, inject: fullDisk},
	{Name: "slow-fsync", What: "delays every fsync", Usual: 200, Unit: "ms", Needs: Needs{Disk: true}, inject: slowFsync},
	{Name: "freeze-disk", What: "blocks every call that writes", Needs: Needs{Disk: true}, inject: rule(frozenDisk...)},
	{Name: "power-cut", What: "kills the process and discards all unsynced data", Needs: Needs{Disk: true}, inject: powerCut},
	{Name: "torn-power-cut", What: "kills the process during an fsync and discards some of the unsynced sectors", Needs: Needs{Disk: true}, inject: tornPowerCut},
	{
		Name: "flickering-power", What: "injects a torn power cut, and another power cut soon after the restart", Usual: 500, Unit: "ms",
		Needs: Needs{Disk: true}, inject: flickeringPower,
	},
	{
		Name: "stalled-power-cut", What: "freezes the disk or the WAL of one target, and later cuts the power of all targets", Usual: 2000, Unit: "ms",
		Needs: Needs{Disk: true}, inject: stalledPowerCut,
	},
}

// frozenDisk blocks every call that writes.
var frozenDisk = []diskfault.Rule{{Op: diskfault.Write, Freeze: true}, {Op: diskfault.Fsync, Freeze: true}, {Op: diskfault.Create, Freeze: true}}

// disk returns the fault-injecting disk of m.
func (i *Injection) disk(m *cluster.Member) (*diskfault.Disk, error) {
	d, ok := i.Disks[m.Name]
	if !ok {
		return nil, errors.New("this scenario has no fault-injecting disks")
	}
	return d, nil
}

// rule sets rules on the victims' disks. Members that exit because of them are restarted when the fault is healed.
func rule(rules ...diskfault.Rule) func(context.Context, *Injection) error {
	return func(ctx context.Context, i *Injection) error {
		return i.each(func(m *cluster.Member) error {
			d, err := i.disk(m)
			if err != nil {
				return err
			}
			release := i.claim(m)
			i.restartOnHeal(m, release)
			var ids []int
			for _, r := range rules {
				ids = append(ids, d.Set(r))
			}
			i.trackRules(m, d, ids)
			return nil
		})
	}
}

// trackRules verifies that the rules with the given IDs affected at least one call, and clears them when the fault is healed.
func (i *Injection) trackRules(m *cluster.Member, d *diskfault.Disk, ids []int) {
	i.addProof(func(context.Context) (string, error) {
		calls, err := countAffected(m, d, ids)
		if err != nil {
			return "", err
		}
		text := fmt.Sprintf("%d disk operations of %s were affected", calls, m.Name)
		if !m.Running() {
			text += fmt.Sprintf(", and it exited with code %d", m.Node().ExitCode())
		}
		return text, nil
	})
	i.onHeal(func(context.Context) error {
		for _, id := range ids {
			d.Clear(id)
		}
		return nil
	})
}

// countAffected returns the number of calls that the rules with the given IDs affected. It fails if there were none.
func countAffected(m *cluster.Member, d *diskfault.Disk, ids []int) (calls int, err error) {
	for _, id := range ids {
		calls += d.Bit(id)
	}
	if calls == 0 {
		return 0, fmt.Errorf("no disk operation of %s was affected", m.Name)
	}
	return calls, nil
}

func slowFsync(ctx context.Context, i *Injection) error {
	i.detail("%d ms", i.Step.Amount)
	return rule(diskfault.Rule{Op: diskfault.Fsync, Delay: time.Duration(i.Step.Amount) * time.Millisecond})(ctx, i)
}

func fullDisk(_ context.Context, i *Injection) error {
	return i.each(func(m *cluster.Member) error {
		d, err := i.disk(m)
		if err != nil {
			return err
		}
		i.restartOnHeal(m, i.claim(m))
		id, err := d.Limit(0)
		if err != nil {
			return err
		}
		i.trackRules(m, d, []int{id})
		return nil
	})
}
