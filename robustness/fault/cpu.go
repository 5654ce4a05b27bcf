//go:build linux

package fault

import (
	"context"
	"errors"
	"fmt"

	"quoin.dev/quoin/robustness/cluster"
)

var cpuKinds = []Kind{
	{Name: "cpu-quota", What: "limits the CPU time of the process, as a container's CPU limit does", Usual: 2, Unit: "percent of a CPU",
		Needs: Needs{CPU: true}, inject: cpuQuota},
	{Name: "cpu-starve", What: "limits the CPU time of the process, and uses that time up with a busy loop", Usual: 10, Unit: "percent of a CPU",
		Needs: Needs{CPU: true}, inject: cpuStarve},
}

var errNoCPUGroups = errors.New("this scenario has no CPU cgroups")

// cpuQuota has taken effect if the kernel throttled each victim in at least a quarter of the periods.
func cpuQuota(_ context.Context, i *Injection) error {
	i.detail("%d %s", i.Step.Amount, i.Kind.Unit)
	return i.each(func(m *cluster.Member) error {
		if i.CPU == nil {
			return errNoCPUGroups
		}
		group := i.CPU(m.Name)
		verify, err := group.WatchThrottling()
		if err != nil {
			return err
		}
		i.onHeal(func(context.Context) error { return group.LimitCPU(0) })
		i.addThrottlingProof(m, verify)
		return group.LimitCPU(i.Step.Amount)
	})
}

func cpuStarve(_ context.Context, i *Injection) error {
	i.detail("%d %s", i.Step.Amount, i.Kind.Unit)
	return i.each(func(m *cluster.Member) error {
		if i.CPU == nil {
			return errNoCPUGroups
		}
		end, err := i.CPU(m.Name).Starve(i.Step.Amount)
		if err == nil {
			i.addThrottlingProof(m, end) // Heal always collects the evidence, so this also heals the fault.
		}
		return err
	})
}

func (i *Injection) addThrottlingProof(m *cluster.Member, verify func() (string, error)) {
	i.addProof(func(context.Context) (string, error) {
		evidence, err := verify()
		if err != nil {
			return "", fmt.Errorf("%s: %w", m.Name, err)
		}
		return m.Name + " was " + evidence, nil
	})
}
