//go:build linux

package fault

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"quoin.dev/quoin/robustness/cluster"
	"quoin.dev/quoin/robustness/diskfault"
	"quoin.dev/quoin/robustness/history"
	"quoin.dev/storage/wal"
)

const (
	// tearableBytes is the minimum size of a WAL sync that a torn power cut waits for. It spans more than two sectors, so the sync can be torn.
	tearableBytes = 2 << 10
	// tearableTimeout bounds the wait for the members to be ready and then to issue such a sync. When it expires, the power is cut anyway.
	tearableTimeout  = 10 * time.Second
	tearableInterval = 2 * time.Millisecond
	// holdTimeout bounds how long the first blocked sync waits for those of the other victims. A longer wait would test hung disks instead
	// of a power cut.
	holdTimeout = 300 * time.Millisecond
)

func powerCut(ctx context.Context, i *Injection) error {
	return i.each(func(m *cluster.Member) error { return i.cutPower(ctx, m, i.claim(m), diskfault.Loss{}) })
}

// claims holds the functions that release the victims of a power cut that needs preparation.
type claims map[*cluster.Member]func()

func (i *Injection) claimAll() claims {
	c := claims{}
	for _, m := range i.inClaimOrder() {
		c[m] = i.claim(m)
	}
	return c
}

// release releases the members that did not reach cutPower.
func (c claims) release() {
	for _, release := range c {
		release()
	}
}

// awaitReady waits for victims that another fault has stopped, because a starting member has nothing new to write.
func (i *Injection) awaitReady(ctx context.Context) {
	for _, m := range i.Victims {
		_ = m.WaitReady(ctx) // the checks report a member that does not recover
	}
}

// cutClaimed cuts the power of all victims.
func (i *Injection) cutClaimed(ctx context.Context, c claims, loss diskfault.Loss) error {
	return i.each(func(m *cluster.Member) error {
		release := c[m]
		delete(c, m)
		return i.cutPower(ctx, m, release, loss)
	})
}

// tornPowerCut cuts the power while every victim is in a WAL sync that can be torn.
func tornPowerCut(ctx context.Context, i *Injection) error {
	claimed := i.claimAll()
	defer claimed.release()
	waitCtx, cancel := context.WithTimeout(ctx, tearableTimeout)
	defer cancel()
	i.awaitReady(waitCtx)
	syncs := map[*diskfault.Disk]int{} // IDs of the rules that block the syncs
	for _, m := range i.Victims {
		d, err := i.disk(m)
		if err != nil {
			return err
		}
		id := d.Set(diskfault.Rule{Op: diskfault.Fsync, Path: "*.wal", Bytes: tearableBytes, Freeze: true})
		defer d.Clear(id)
		syncs[d] = id
	}
	i.began = i.waitUntilHeld(waitCtx, syncs)
	return i.cutClaimed(ctx, claimed, diskfault.Loss{Keep: diskfault.KeepAny})
}

// flickeringPower injects a torn power cut, restores the power for long enough to repair the WAL and append a little to it, and cuts it again.
func flickeringPower(ctx context.Context, i *Injection) error {
	if err := tornPowerCut(ctx, i); err != nil {
		return err
	}
	// Heal functions run in reverse order, so this one runs before the final restart.
	i.onHeal(func(ctx context.Context) error {
		for _, m := range i.Victims {
			if err := m.Launch(ctx); err != nil {
				return err
			}
		}
		uptime := time.Duration(i.Step.Amount) * time.Millisecond
		sleepBetween(ctx, i.random, uptime, uptime)
		for _, m := range i.Victims {
			if err := m.Kill(ctx); err != nil {
				return err
			}
			lost, err := i.cutDisk(m, i.Disks[m.Name], diskfault.Loss{})
			if err != nil {
				return err
			}
			i.detail("%s lost power again after %s, and %s", m.Name, uptime, lost)
		}
		return nil
	})
	return nil
}

// waitUntilHeld waits until every rule blocks a call, but at most holdTimeout after the first one does. It returns the start time of the
// fault: when the first call was blocked or, if none was, when ctx was done.
func (i *Injection) waitUntilHeld(ctx context.Context, rules map[*diskfault.Disk]int) (began time.Duration) {
	ticker := time.NewTicker(tearableInterval)
	defer ticker.Stop()
	var holdExpired <-chan time.Time
	for {
		held := 0
		for d, id := range rules {
			if d.Bit(id) > 0 {
				held++
			}
		}
		if held > 0 && holdExpired == nil {
			holdExpired, began = time.After(holdTimeout), i.Now()
		}
		if held == len(rules) {
			return cmp.Or(began, i.Now())
		}
		select {
		case <-ticker.C:
		case <-holdExpired:
			return began
		case <-ctx.Done():
			return cmp.Or(began, i.Now())
		}
	}
}

// cutPower cuts the power of one member. It calls release once the member is restarted, or at once if it cannot cut the power.
func (i *Injection) cutPower(ctx context.Context, m *cluster.Member, release func(), loss diskfault.Loss) error {
	d, err := i.disk(m)
	if err != nil {
		release()
		return err
	}
	if err := m.Kill(ctx); err != nil {
		release()
		return err
	}
	i.restartOnHeal(m, release)
	before, _ := tornRecord(m) // left by an earlier power cut, if the member had no time to repair it
	lost, err := i.cutDisk(m, d, loss)
	if err != nil {
		return err
	}
	i.addProof(func(context.Context) (string, error) {
		text := fmt.Sprintf("%s was killed, and %s", m.Name, lost)
		torn, err := tornRecord(m)
		switch {
		case err != nil:
			text += fmt.Sprintf("; its WAL cannot be read: %v", err)
		case torn != nil && (before == nil || *torn != *before):
			i.tornRecords++
			text += fmt.Sprintf("; its WAL ends in a torn record, at byte %d of %s", torn.Offset, filepath.Base(torn.Path))
		}
		return text, nil
	})
	return nil
}

// cutDisk cuts the power of a stopped member's disk, and records whether its data survived.
func (i *Injection) cutDisk(m *cluster.Member, d *diskfault.Disk, loss diskfault.Loss) (diskfault.Cut, error) {
	dir := os.DirFS(m.DataDir())
	before, err := dataFiles(dir)
	if err != nil {
		return diskfault.Cut{}, err
	}
	cut, err := d.PowerCut(i.newRand(), loss)
	if err != nil {
		return cut, err
	}
	lost, err := vanished(dir, before)
	i.powerCuts = append(i.powerCuts, history.PowerCut{Member: m.Name, Lost: lost, OneJournal: d.Options().OneJournal})
	return cut, err
}

// tornRecord returns the torn record at the end of a member's WAL, or nil if there is none.
func tornRecord(m *cluster.Member) (*wal.Torn, error) {
	return wal.Records(filepath.Join(m.DataDir(), "member", "wal"), wal.Options{}, func(wal.Record) error { return nil })
}
