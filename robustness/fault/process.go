//go:build linux

package fault

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"quoin.dev/pkg/sleep"
	"quoin.dev/quoin/robustness/cluster"
)

var processKinds = []Kind{
	{Name: "kill", What: "kills the process (SIGKILL) and restarts it", inject: kill},
	{Name: "stop", What: "stops the process gracefully (SIGTERM) and restarts it", inject: stop},
	{Name: "pause", What: "pauses the process (SIGSTOP), so that it appears hung", inject: pause},
	{Name: "stutter", What: "pauses the process and lets it run in turn, for the same time each", Usual: 500, Unit: "ms", inject: stutter},
	{Name: "restart-storm", What: "repeatedly kills and restarts the process, including during startup", inject: restartStorm},
}

func kill(ctx context.Context, i *Injection) error {
	return i.each(func(m *cluster.Member) error {
		release := i.claim(m)
		pid := m.Node().PID()
		if err := m.Kill(ctx); err != nil {
			release()
			return err
		}
		i.addProofText("process %d of %s was killed (exit code %d)", pid, m.Name, m.Node().ExitCode())
		i.restartOnHeal(m, release)
		return nil
	})
}

func stop(ctx context.Context, i *Injection) error {
	return i.each(func(m *cluster.Member) error {
		release := i.claim(m)
		took, err := m.Stop(ctx)
		if err != nil {
			release()
			return err
		}
		i.addProofText("%s exited %s after SIGTERM, with exit code %d", m.Name, took.Round(time.Millisecond), m.Node().ExitCode())
		i.restartOnHeal(m, release)
		return nil
	})
}

// restartOnHeal starts m when the fault is healed, unless it is running, and then calls release.
func (i *Injection) restartOnHeal(m *cluster.Member, release func()) {
	i.onHeal(func(ctx context.Context) error {
		defer release()
		if m.Running() {
			return nil
		}
		return m.Launch(ctx)
	})
}

func pause(ctx context.Context, i *Injection) error {
	return i.each(func(m *cluster.Member) error {
		release := i.claim(m)
		if err := m.Pause(ctx); err != nil {
			release()
			return err
		}
		i.addProof(func(context.Context) (string, error) {
			state, err := processState(m.Node().PID())
			if err != nil {
				return "", err
			}
			if state != "T" {
				return "", fmt.Errorf("%s is in state %s, not stopped", m.Name, state)
			}
			return fmt.Sprintf("process %d of %s stayed paused throughout", m.Node().PID(), m.Name), nil
		})
		i.onHeal(func(ctx context.Context) error {
			defer release()
			return m.Resume(ctx)
		})
		return nil
	})
}

// stutter has taken effect if the kernel has reported each victim as stopped at least twice.
func stutter(ctx context.Context, i *Injection) error {
	each := time.Duration(i.Step.Amount) * time.Millisecond
	i.detail("%d %s", i.Step.Amount, i.Kind.Unit)
	return i.each(func(m *cluster.Member) error {
		release := i.claim(m)
		var pauses atomic.Int64
		i.onHeal(func(context.Context) error { release(); return nil })
		i.addProof(func(context.Context) (string, error) {
			if pauses.Load() < 2 {
				return "", fmt.Errorf("%s was not paused repeatedly", m.Name)
			}
			return fmt.Sprintf("%s was paused %d times", m.Name, pauses.Load()), nil
		})
		i.background(context.WithoutCancel(ctx), func(ctx context.Context) error {
			for {
				if err := m.Pause(context.WithoutCancel(ctx)); err != nil {
					return err
				}
				pauses.Add(1)
				_ = sleep.For(ctx, each) // The process must resume in any case.
				if err := m.Resume(context.WithoutCancel(ctx)); err != nil || sleep.For(ctx, each) != nil {
					return err
				}
			}
		})
		return nil
	})
}

// processState returns the kernel's one-letter state of a process.
func processState(pid int) (string, error) {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return "", err
	}
	// The command name is enclosed in parentheses, and may itself contain parentheses.
	_, rest, _ := strings.Cut(string(stat[strings.LastIndexByte(string(stat), ')'):]), " ")
	state, _, _ := strings.Cut(rest, " ")
	return state, nil
}

func restartStorm(ctx context.Context, i *Injection) error {
	for _, m := range i.inClaimOrder() {
		release := i.claim(m)
		var starts atomic.Int64
		random := i.newRand()
		i.onHeal(func(context.Context) error { release(); return nil })
		i.addProof(func(context.Context) (string, error) {
			if starts.Load() == 0 {
				return "", fmt.Errorf("%s was not restarted", m.Name)
			}
			return fmt.Sprintf("%s was killed and restarted %d times", m.Name, starts.Load()), nil
		})
		i.background(context.WithoutCancel(ctx), func(ctx context.Context) error {
			for {
				if err := m.Kill(context.WithoutCancel(ctx)); err != nil {
					return err
				}
				if err := m.Launch(context.WithoutCancel(ctx)); err != nil {
					return err
				}
				starts.Add(1)
				if !sleepBetween(ctx, random, 20*time.Millisecond, 1200*time.Millisecond) {
					return nil
				}
			}
		})
	}
	return nil
}

// each calls f for every victim in claim order, and stops at the first error.
func (i *Injection) each(f func(*cluster.Member) error) error {
	for _, m := range i.inClaimOrder() {
		if err := f(m); err != nil {
			return fmt.Errorf("%s: %w", m.Name, err)
		}
		i.detail("%s", m.Name)
	}
	return nil
}
