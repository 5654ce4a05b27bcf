//go:build linux

package fault

import (
	"context"
	"errors"
	"fmt"

	"quoin.dev/quoin/internal/cgroup"
	"quoin.dev/quoin/robustness/cluster"
	"quoin.dev/quoin/robustness/greedy"
)

// throttleKinds are faults of a real block device. Unlike a delayed fsync, a limit makes a sync take longer the more it has to write.
var throttleKinds = []Kind{
	{
		Name: "throttle-disk", What: "limits the write bandwidth of the block device, and starts a bulk writer and a polite client",
		Usual: 1000, Unit: "kB/s", Needs: Needs{Device: true}, inject: throttle(func(kB int64) cgroup.IO { return cgroup.IO{Bytes: 1000 * kB} }),
	},
	{
		Name: "throttle-iops", What: "limits the write operations of the block device, and starts a bulk writer and a polite client",
		Usual: 60, Unit: "IOPS", Needs: Needs{Device: true}, inject: throttle(func(n int64) cgroup.IO { return cgroup.IO{Operations: n} }),
	},
}

// throttle limits the victims' writes to what limit returns for the step's amount.
func throttle(limit func(amount int64) cgroup.IO) func(context.Context, *Injection) error {
	return func(ctx context.Context, i *Injection) error {
		i.detail("%d %s", i.Step.Amount, i.Kind.Unit)
		return i.each(func(m *cluster.Member) error {
			t, ok := i.Throttles[m.Name]
			if !ok {
				return errors.New("this scenario has no block devices")
			}
			i.setThrottled(m, true)
			i.onHeal(func(context.Context) error {
				i.setThrottled(m, false)
				return t.Lift()
			})
			verify, err := t.Limit(cgroup.IOLimit{Write: limit(int64(i.Step.Amount))})
			if err != nil {
				return err
			}
			i.addProof(func(context.Context) (string, error) {
				evidence, err := verify()
				if err != nil {
					return "", fmt.Errorf("%s: %w", m.Name, err)
				}
				return fmt.Sprintf("%s wrote %s", m.Name, evidence), nil
			})
			i.overload(ctx, m, bounded(greedy.Find("rewrite")))
			return nil
		})
	}
}

func (w *World) isThrottled(m *cluster.Member) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.throttled[m.Name]
}

func (w *World) setThrottled(m *cluster.Member, throttled bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.throttled == nil {
		w.throttled = map[string]bool{}
	}
	w.throttled[m.Name] = throttled
}
