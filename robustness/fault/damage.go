//go:build linux

package fault

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"
	"time"

	"quoin.dev/client"

	"quoin.dev/pkg/sleep"
	"quoin.dev/quoin/robustness/cluster"
	"quoin.dev/quoin/robustness/diskfault"
	"quoin.dev/quoin/robustness/internal/filefault"
)

// damageKinds corrupt stored data or make it unreadable.
var damageKinds = []Kind{
	{Name: "flip-wal", What: "kills the process and flips a bit in its write-ahead log", Needs: Needs{Disk: true}, inject: flip(filefault.WAL)},
	{Name: "flip-db", What: "kills the process and flips a bit in its database", Needs: Needs{Disk: true}, inject: flip(filefault.Database)},
	{Name: "flip-snap", What: "kills the process and flips a bit in a snapshot file", Needs: Needs{Disk: true}, inject: flip(filefault.Snapshot)},
	{Name: "damage-db", What: "damages the database or a file next to it, while the member runs or is down", inject: damage(filefault.StateFiles)},
	{Name: "damage-wal", What: "damages the write-ahead log or a file next to it, while the member runs or is down", inject: damage(filefault.LogFiles)},
	{Name: "unreadable-db", What: "fails one read of the database after a restart", Needs: Needs{Disk: true}, inject: unreadable("snap/db")},
	{Name: "unreadable-wal", What: "fails one read of the write-ahead log after a restart", Needs: Needs{Disk: true}, inject: unreadable("*.wal")},
}

const (
	// lostWriteAge is the age of the old contents that a lost write restores.
	lostWriteAge = 500 * time.Millisecond
	// repairTimeout bounds how long a damaged member may take to serve again.
	repairTimeout = 30 * time.Second
)

// claimForDamage waits until earlier damage is repaired, and then claims the victims. Healing the fault restarts them, which exposes damage
// that they have not read yet, and waits for them to serve again.
func (i *Injection) claimForDamage() {
	i.timeout.Stop()
	i.damaging.Lock()
	i.onHeal(func(context.Context) error { i.damaging.Unlock(); return nil })
	for _, m := range i.inClaimOrder() {
		release := i.claim(m)
		i.onHeal(func(context.Context) error { release(); return nil })
	}
	i.began = i.Now()
	i.onHeal(func(ctx context.Context) error {
		if err := killAll(ctx, i.Victims); err != nil {
			return err
		}
		for _, m := range i.Victims {
			if err := m.Launch(ctx); err != nil {
				return err
			}
		}
		i.healed = i.Now() // from here on, the checks time the repair
		i.awaitRepair(ctx, i.Victims...)
		return nil
	})
}

// awaitRepair waits until each member serves or has exited. The checks report a member that does not recover.
func (i *Injection) awaitRepair(ctx context.Context, members ...*cluster.Member) {
	ctx, cancel := context.WithTimeout(ctx, repairTimeout)
	defer cancel()
	for _, m := range members {
		_ = m.WaitUntil(ctx, readInterval, func() error {
			ctx, cancel := context.WithTimeout(ctx, readTimeout)
			defer cancel()
			return i.withClient(m, func(c *client.Client) error {
				_, err := c.Get(ctx, "repaired")
				return err
			})
		})
	}
}

// damage gives each victim its own random damage.
func damage(files []filefault.File) func(context.Context, *Injection) error {
	return func(ctx context.Context, i *Injection) error {
		i.claimForDamage()
		dirs := map[*cluster.Member]*filefault.Dir{}
		for _, m := range i.Victims {
			dirs[m] = filefault.Open(m.DataDir())
			if err := dirs[m].Remember(); err != nil {
				return err
			}
		}
		_ = sleep.For(ctx, lostWriteAge)
		return i.each(func(m *cluster.Member) error {
			state, err := i.interrupt(ctx, m)
			if err != nil {
				return err
			}
			injected, err := dirs[m].Inject(i.newRand(), filefault.Spec{Files: files})
			if err == nil {
				i.addProofText("%s, %s: %v", m.Name, state, injected)
			}
			return err
		})
	}
}

// interrupt picks the state in which a member is damaged at random, and puts the member into it. A member with a fault-injecting disk is
// never left running, because the backing files must not change while the disk is in use.
func (i *Injection) interrupt(ctx context.Context, m *cluster.Member) (state string, err error) {
	switch disk, draw := i.Disks[m.Name], i.random.IntN(4); {
	case draw == 0:
		_, err = m.Stop(ctx)
		return "stopped", err
	case disk != nil:
		if err = m.Kill(ctx); err == nil {
			_, err = i.cutDisk(m, disk, diskfault.Loss{Keep: diskfault.KeepAny})
		}
		return "at a power cut", err
	case draw == 1:
		return "killed", m.Kill(ctx)
	}
	return "running", nil
}

// unreadable fails one read of a file that matches pattern. It restarts the victims, because a running member reads from the page cache.
func unreadable(pattern string) func(context.Context, *Injection) error {
	return func(ctx context.Context, i *Injection) error {
		i.claimForDamage()
		return i.each(func(m *cluster.Member) error {
			d, err := i.disk(m)
			if err != nil {
				return err
			}
			if err := m.Kill(ctx); err != nil {
				return err
			}
			i.trackRules(m, d, []int{d.Set(diskfault.Rule{Op: diskfault.Read, Path: pattern, Err: syscall.EIO, Times: 1})})
			return m.Launch(ctx)
		})
	}
}

// flip kills a member of any implementation, flips a bit in one of its files, and starts it. Healing the fault calls unflip.
func flip(file filefault.File) func(context.Context, *Injection) error {
	return func(ctx context.Context, i *Injection) error {
		return i.each(func(m *cluster.Member) error {
			release := i.claim(m)
			i.onHeal(func(context.Context) error { release(); return nil })
			if err := m.Kill(ctx); err != nil {
				return err
			}
			spec := filefault.Spec{Files: []filefault.File{file}, Kinds: []filefault.Kind{filefault.FlipBit}}
			injected, err := filefault.Open(m.DataDir()).Inject(i.newRand(), spec)
			if err != nil {
				return errors.Join(err, m.Launch(ctx))
			}
			original, err := os.ReadFile(injected.Path)
			if err != nil {
				return err
			}
			original[injected.Offset] ^= injected.Bit
			i.detail("%v", injected)
			i.onHeal(func(ctx context.Context) error { return i.unflip(ctx, m, injected, original) })
			i.addProof(func(context.Context) (string, error) {
				if m.Running() {
					return fmt.Sprintf("%s started with a flipped bit in its %s", m.Name, file), nil
				}
				return fmt.Sprintf("%s refused to start with a flipped bit in its %s, exit code %d", m.Name, file, m.Node().ExitCode()), nil
			})
			return m.Launch(ctx)
		})
	}
}

// unflip restores the original file, unless the member runs with the damaged one or has repaired it. etcd does not verify its database, so
// that file is always restored; it may be older than the WAL.
func (i *Injection) unflip(ctx context.Context, m *cluster.Member, injected filefault.Damage, original []byte) error {
	repairs := strings.HasPrefix(m.Program().Name, "quoin")
	if repairs {
		i.awaitRepair(ctx, m)
	}
	if m.Running() && (repairs || injected.File != filefault.Database) {
		return nil
	}
	if err := m.Kill(ctx); err != nil {
		return err
	}
	if err := os.WriteFile(injected.Path, original, 0o600); err != nil {
		return err
	}
	return m.Launch(ctx)
}
