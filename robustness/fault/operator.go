//go:build linux

package fault

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"quoin.dev/client"
	"quoin.dev/pkg/sleep"
	"quoin.dev/quoin/robustness/cluster"
)

const forceFlag = "--force-new-cluster"

// repairManually follows the advice in the members' messages when the cluster cannot recover by itself.
func (l *loss) repairManually(ctx context.Context) error {
	switch {
	case !l.quorumLost():
		l.collectAdvice(ctx, l.outvoted)
		return l.moveAside(ctx)
	case len(l.upToDate) > 0:
		l.collectAdvice(ctx, l.upToDate)
		return l.forceNewCluster(ctx)
	default:
		l.collectAdvice(ctx, l.outvoted)
		return l.restoreAll(ctx)
	}
}

// collectAdvice records the errors in each member's status. It polls until they suggest --force-new-cluster, the member exits, or the wait
// times out.
func (l *loss) collectAdvice(ctx context.Context, members []*cluster.Member) {
	ctx, cancel := context.WithTimeout(ctx, recoveryTimeout/2)
	defer cancel()
	l.loss.Advice = map[string][]string{}
	for _, m := range members {
		var advice []string
		for {
			if status, err := l.status(ctx, m); err == nil {
				advice = status.Errors
			}
			if slices.ContainsFunc(advice, func(text string) bool { return strings.Contains(text, forceFlag) }) || !m.Running() || sleep.For(ctx, readInterval) != nil {
				break
			}
		}
		l.loss.Advice[m.Name] = advice
	}
}

func (l *loss) status(ctx context.Context, m *cluster.Member) (status *client.StatusResponse, err error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	err = l.withClient(m, func(c *client.Client) error {
		status, err = c.Status(ctx, m.ClientURL)
		return err
	})
	return status, err
}

// moveAside restarts the victims with empty directories, so that they receive the other members' data.
func (l *loss) moveAside(ctx context.Context) error {
	l.detail("the operator moved the data of %s aside", namesOf(l.Victims))
	if err := killAll(ctx, l.Victims); err != nil {
		return err
	}
	for _, m := range l.Victims {
		if err := m.ReplaceData(nil); err != nil {
			return err
		}
	}
	return l.startAll(ctx, l.Victims)
}

// forceNewCluster restarts one up-to-date member as a single-member cluster, and adds the other members to it with empty directories.
func (l *loss) forceNewCluster(ctx context.Context) error {
	survivor := l.upToDate[0]
	l.detail("the operator restarted %s with %s and added the others again", survivor.Name, forceFlag)
	l.loss.Copies = l.loss.Copies[:1] // the operator discards the other copies
	if err := killAll(ctx, l.all); err != nil {
		return err
	}
	if err := survivor.Launch(ctx, forceFlag); err != nil {
		return err
	}
	l.readCopies(ctx)
	for _, m := range l.shuffled(without(l.all, l.upToDate[:1])) {
		if err := l.rejoin(ctx, m); err != nil {
			return fmt.Errorf("after %s: %w", forceFlag, err)
		}
	}
	return nil
}

func (l *loss) rejoin(ctx context.Context, m *cluster.Member) error {
	ctx, cancel := context.WithTimeout(ctx, recoveryTimeout)
	defer cancel()
	if err := m.ReplaceData(nil); err != nil {
		return err
	}
	if err := l.Cluster.Register(ctx, m, true); err != nil {
		return err
	}
	if err := m.Start(ctx); err != nil {
		return err
	}
	return l.Cluster.Promote(ctx, m)
}

// restoreAll restores all members from the backup.
func (l *loss) restoreAll(ctx context.Context) error {
	l.detail("the operator restored all members from one snapshot")
	l.loss.FromBackup = true
	if err := killAll(ctx, l.all); err != nil {
		return err
	}
	for _, m := range l.all {
		if err := m.ReplaceData(func(dir string) error { return l.restoreSnapshot(ctx, m, dir, l.backup) }); err != nil {
			return err
		}
	}
	return l.startAll(ctx, l.all)
}
