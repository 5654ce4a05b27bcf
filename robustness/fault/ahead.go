//go:build linux

package fault

import (
	"context"
	"fmt"
	"time"

	"quoin.dev/client"
	"quoin.dev/quoin/robustness/check/waldir"
	"quoin.dev/quoin/robustness/cluster"
	"quoin.dev/quoin/robustness/diskfault"
)

// stalls are the ways in which a member gets ahead of its disk. With only the WAL frozen, nothing but the member holds back its database.
var stalls = []struct {
	what  string
	rules []diskfault.Rule
}{
	{"disk", frozenDisk},
	{"WAL", []diskfault.Rule{{Op: diskfault.Fsync, Path: "*.wal", Freeze: true}}},
}

// stalledPowerCut freezes the disk or the WAL of one victim, and later cuts the power of all victims.
func stalledPowerCut(ctx context.Context, i *Injection) error {
	m, stall := i.Victims[i.random.IntN(len(i.Victims))], stalls[i.random.IntN(len(stalls))]
	d, err := i.disk(m)
	if err != nil {
		return err
	}
	claimed := i.claimAll()
	defer claimed.release()
	waitCtx, cancel := context.WithTimeout(ctx, tearableTimeout)
	defer cancel()
	i.awaitReady(waitCtx)
	i.began = i.Now()
	var ids []int
	for _, r := range stall.rules {
		id := d.Set(r)
		defer d.Clear(id)
		ids = append(ids, id)
	}
	frozenFor := time.Duration(i.Step.Amount) * time.Millisecond
	sleepBetween(ctx, i.random, frozenFor, frozenFor)
	applied := i.appliedIndex(ctx, m)
	if err := i.cutClaimed(ctx, claimed, diskfault.Loss{}); err != nil {
		return err
	}
	i.detail("the %s of %s was frozen for %s", stall.what, m.Name, frozenFor)
	i.addProof(func(context.Context) (string, error) {
		if _, err := countAffected(m, d, ids); err != nil {
			return "", err
		}
		log, err := waldir.Read(m.DataDir())
		if err != nil {
			return "", nil // the proof of the power cut says why
		}
		return fmt.Sprintf("%s had applied %d entries beyond its WAL", m.Name, applied-min(applied, log.Last())), nil
	})
	return nil
}

// appliedIndex returns how far m has applied its log, or 0 if it does not respond.
func (i *Injection) appliedIndex(ctx context.Context, m *cluster.Member) (index uint64) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	_ = i.withClient(m, func(c *client.Client) error {
		status, err := c.Status(ctx, m.ClientURL)
		if err == nil {
			index = status.RaftAppliedIndex
		}
		return err
	})
	return index
}
