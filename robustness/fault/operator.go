package fault

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"quoin.dev/client"
	"quoin.dev/quoin/robustness/cluster"
)

const forceFlag = "--force-new-cluster"

// operate does what the members' messages advise when the cluster cannot recover by itself.
func (l *loss) operate(ctx context.Context) error {
	switch {
	case !l.quorumLost():
		l.collectAdvice(ctx, l.outvoted)
		return l.moveAside(ctx)
	case len(l.keepers) > 0:
		l.collectAdvice(ctx, l.keepers)
		return l.forceNewCluster(ctx)
	default:
		l.collectAdvice(ctx, l.outvoted)
		return l.restoreAll(ctx)
	}
}

// collectAdvice records the errors in the status of some members, once they name a way out or the wait has timed out.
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
			if slices.ContainsFunc(advice, func(text string) bool { return strings.Contains(text, forceFlag) }) || !m.Running() || !sleep(ctx, readInterval) {
				break
			}
		}
		l.loss.Advice[m.Name] = advice
	}
}

func (l *loss) status(ctx context.Context, m *cluster.Member) (status *client.StatusResponse, err error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	err = l.to(m, func(c *client.Client) error {
		status, err = c.Status(ctx, m.ClientURL)
		return err
	})
	return status, err
}

// moveAside restarts the victims with empty directories, so that they get the others' data.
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

// forceNewCluster makes a cluster of one keeper, and adds the other members to it with empty directories.
func (l *loss) forceNewCluster(ctx context.Context) error {
	keeper := l.keepers[0]
	l.detail("the operator restarted %s with %s and added the others again", keeper.Name, forceFlag)
	l.loss.Copies = l.loss.Copies[:1] // the operator gives up the other ones
	if err := killAll(ctx, l.all); err != nil {
		return err
	}
	if err := keeper.Launch(ctx, forceFlag); err != nil {
		return err
	}
	l.readCopies(ctx)
	for _, m := range l.shuffled(without(l.all, l.keepers[:1])) {
		if err := l.addAgain(ctx, m); err != nil {
			return fmt.Errorf("after %s: %w", forceFlag, err)
		}
	}
	return nil
}

func (l *loss) addAgain(ctx context.Context, m *cluster.Member) error {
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
