//go:build linux

package fault

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"quoin.dev/pkg/sleep"
	"quoin.dev/quoin/robustness/check/waldir"
	"quoin.dev/quoin/robustness/cluster"
	"quoin.dev/quoin/robustness/history"
)

const (
	// defaultAgeMS is the default age of a copy or a snapshot. Peers persist each other's progress within about 2 s, so they have all
	// recorded a later state.
	defaultAgeMS = 3500
	// staleFor is how long before the other members the stale members of an outage go down.
	staleFor = time.Second
	// maxStartGap bounds the pause between two starts.
	maxStartGap = 1200 * time.Millisecond
	// observationPeriod gives members enough time to form a cluster that they must not form: startup, a comparison and two election timeouts.
	observationPeriod = 4 * time.Second
	// recoveryTimeout bounds each wait for members to serve or to report a condition. The checks report members that fail to do so.
	recoveryTimeout = 30 * time.Second
)

// dataKinds empty data directories or replace them with older data.
var dataKinds = []Kind{
	{Name: "wipe", What: "kills the targets and restarts them with empty data directories", Needs: Needs{Data: true}, inject: injectLoss(wipe, false)},
	{
		Name: "wipe-outage", What: "wipes the targets during a full outage; the member with the latest writes starts last",
		Needs: Needs{Data: true}, inject: injectLoss(wipe, true),
	},
	{
		Name: "rollback", What: "kills the targets and restarts them with older copies of their data directories", Usual: defaultAgeMS, Unit: "ms",
		Needs: Needs{Data: true}, inject: injectLoss(rollback, false),
	},
	{
		Name: "rollback-outage", What: "rolls back the targets during a full outage; the member with the latest writes starts last", Usual: defaultAgeMS, Unit: "ms",
		Needs: Needs{Data: true}, inject: injectLoss(rollback, true),
	},
	{
		Name: "restore", What: "restores the targets from an older snapshot, or all members from different snapshots", Usual: defaultAgeMS, Unit: "ms",
		Needs: Needs{Data: true}, inject: injectLoss(restore, false),
	},
	{
		Name: "restore-bumped", What: "restores the targets from one snapshot, some of them with --bump-revision",
		Needs: Needs{Data: true}, inject: injectLoss(restoreBumped, false),
	},
}

// loss is a fault that replaces the data directories of its victims.
//
// If the victims are a minority, the workload continues and the cluster must keep all its guarantees. Otherwise the history may fork, so
// the workload is paused from before the loss until the operator has restored the original history. The clients thus see one history in
// every case, and all checks apply.
type loss struct {
	*Injection
	all, others []*cluster.Member // others are the members that are not victims, in random order
	// outage means that all members go down. The stale ones go down first, and so miss the latest writes.
	outage bool
	stale  []*cluster.Member
	// upToDate are the only members that have all acknowledged writes. It is empty if a quorum has these writes, or if no member does.
	upToDate []*cluster.Member
	// backup is a snapshot with all acknowledged writes. It is saved only if every member is a victim.
	backup string
	// rolledBack is set if the victims get older copies of their directories.
	rolledBack bool
	// restored is set if the victims are restored from snapshots. outvoted are the restored victims that cannot be part of a quorum.
	restored bool
	outvoted []*cluster.Member
}

// A method prepares the replacement data while the victims still run. The filler that it returns populates a victim's new data directory.
type method func(context.Context, *loss) (filler, error)

type filler func(ctx context.Context, m *cluster.Member, dir string) error

func injectLoss(prepare method, outage bool) func(context.Context, *Injection) error {
	return func(ctx context.Context, i *Injection) error {
		l := &loss{Injection: i, all: i.Cluster.Members(), outage: outage}
		if err := l.claimAll(); err != nil {
			return err
		}
		l.assignRoles()
		fill, err := prepare(ctx, l)
		if err != nil {
			return err
		}
		if err := l.takeDown(ctx); err != nil {
			return err
		}
		if err := l.each(func(m *cluster.Member) error { return l.replace(ctx, m, fill) }); err != nil {
			return err
		}
		l.onHeal(l.recover)
		return nil
	}
}

// claimAll blocks other faults until the cluster has recovered. Two losses of a minority must not add up to the loss of a quorum.
func (l *loss) claimAll() error {
	for _, m := range l.all {
		if name := m.Program().Name; !strings.HasPrefix(name, "quoin") {
			return fmt.Errorf("this fault needs a cluster of quoin members, but %s runs %s", m.Name, name)
		}
	}
	for _, m := range sortedByName(l.all) {
		release := l.claim(m)
		l.onHeal(func(context.Context) error { release(); return nil })
	}
	l.began = l.Now()
	return nil
}

func (l *loss) assignRoles() {
	l.others = l.shuffled(without(l.all, l.Victims))
	switch {
	case l.quorumLost():
		l.upToDate = l.others
	case l.outage:
		minority := (len(l.all) - 1) / 2
		l.stale, l.upToDate = l.others[:minority], l.others[minority:]
	default:
		return
	}
	for _, m := range l.others {
		l.added = append(l.added, m.Name)
	}
}

func (l *loss) quorumLost() bool { return len(l.others) <= len(l.all)/2 }

// takeDown records the state of the up-to-date members, and kills the victims, or all members in an outage.
func (l *loss) takeDown(ctx context.Context) error {
	if err := l.makeStale(ctx); err != nil {
		return err
	}
	if l.quorumLost() {
		resume := l.HoldLoad()
		l.onHeal(func(context.Context) error { resume(); return nil })
		l.done = l.Now()
	}
	evidence := &history.Loss{Undetectable: l.quorumLost() && (l.outage || l.restored || len(l.others) == 0)}
	for _, m := range l.upToDate {
		before := l.readEventually(ctx, m, 0)
		if before.Error != "" {
			return fmt.Errorf("read %s before the loss: %s", m.Name, before.Error)
		}
		evidence.Copies = append(evidence.Copies, history.Copy{Before: before})
	}
	if len(l.others) == 0 {
		var err error
		if l.backup, err = l.saveSnapshot(ctx, "latest"); err != nil {
			return err
		}
	}
	down := l.Victims
	if l.outage {
		down = l.all
	}
	if err := killAll(ctx, down); err != nil {
		return err
	}
	if evidence.At = l.Now(); l.done == 0 {
		l.done = evidence.At
	}
	l.loss = evidence
	return nil
}

// makeStale kills the stale members, and returns once the others have committed writes without them.
func (l *loss) makeStale(ctx context.Context) error {
	if len(l.stale) == 0 {
		return nil
	}
	if err := killAll(ctx, l.stale); err != nil {
		return err
	}
	first := l.readEventually(ctx, l.upToDate[0], 0)
	for first.Error == "" && sleep.For(ctx, staleFor) == nil {
		if now := l.read(ctx, l.upToDate[0], 0); now.Revision > first.Revision {
			l.addProofText("%s missed revisions %d to %d", namesOf(l.stale), first.Revision+1, now.Revision)
			return nil
		}
	}
	return fmt.Errorf("no write was committed while %s was down", namesOf(l.stale))
}

// replace gives a victim its new data directory, and verifies that its WAL has become shorter.
func (l *loss) replace(ctx context.Context, m *cluster.Member, fill filler) error {
	had, err := lastIndex(m.DataDir())
	if err != nil {
		return err
	}
	if err := m.ReplaceData(func(dir string) error { return fill(ctx, m, dir) }); err != nil {
		return err
	}
	has, err := lastIndex(m.DataDir())
	if err != nil {
		return err
	}
	if has >= had {
		return fmt.Errorf("nothing was lost: the WAL ended at index %d and now ends at %d", had, has)
	}
	l.addProofText("the WAL of %s ended at index %d and now ends at %d", m.Name, had, has)
	return nil
}

// lastIndex returns the index of the last WAL entry in a data directory, or 0 if the directory is empty.
func lastIndex(dir string) (uint64, error) {
	if empty, err := isEmpty(dir); empty || err != nil {
		return 0, err
	}
	log, err := waldir.Read(dir)
	if err != nil {
		return 0, err
	}
	return log.First + uint64(len(log.Entries)) - 1, nil
}

// recover starts the members, observes them, and acts as the operator if they cannot recover by themselves.
func (l *loss) recover(ctx context.Context) error {
	if err := l.startAll(ctx, slices.Concat(l.Victims, l.stale)); err != nil {
		return err
	}
	if l.outage {
		l.survey(ctx, observationPeriod)
		if l.quorumLost() {
			l.writeToFork(ctx)
		}
		if err := l.startAll(ctx, l.upToDate); err != nil {
			return err
		}
	}
	if l.quorumLost() || l.restored {
		l.survey(ctx, observationPeriod)
		if l.resumes(ctx) {
			l.detail("the cluster resumed from the longest log")
			l.readCopies(ctx)
		} else if err := l.repairManually(ctx); err != nil {
			return err
		}
	}
	if !l.quorumLost() {
		l.healed = l.Now() // the availability checks time the rest of the recovery
		l.readCopies(ctx)
	}
	l.surveyUntilAllServe(ctx)
	return nil
}

// resumes reports whether a rolled-back majority has caught up with the up-to-date members without an operator. After an outage the
// majority has usually forked, so resumes checks only once.
func (l *loss) resumes(ctx context.Context) bool {
	if !l.rolledBack || len(l.upToDate) == 0 {
		return false
	}
	timeout := recoveryTimeout / 2
	if l.outage {
		timeout = 0
	}
	resumed := false
	l.surveyUntil(ctx, timeout, func(round []history.Reading) bool {
		resumed = len(round) == len(l.all) && allServed(round)
		return resumed
	})
	return resumed
}

// startAll starts members. The seed determines their order and the pauses between them. Half of the pauses are 0.
func (l *loss) startAll(ctx context.Context, members []*cluster.Member) error {
	members = l.shuffled(members)
	for n, m := range members {
		if n > 0 && l.random.IntN(2) == 0 {
			sleepBetween(ctx, l.random, 0, maxStartGap)
		}
		if err := m.Launch(ctx); err != nil {
			return err
		}
	}
	l.detail("started %s", namesOf(members))
	return nil
}

// shuffled returns members in an order that depends only on the seed.
func (l *loss) shuffled(members []*cluster.Member) []*cluster.Member {
	members = sortedByName(members)
	l.random.Shuffle(len(members), func(a, b int) { members[a], members[b] = members[b], members[a] })
	return members
}

func killAll(ctx context.Context, members []*cluster.Member) error {
	var errs []error
	for _, m := range members {
		errs = append(errs, m.Kill(ctx))
	}
	return errors.Join(errs...)
}

func without(all, some []*cluster.Member) []*cluster.Member {
	return slices.DeleteFunc(slices.Clone(all), func(m *cluster.Member) bool { return slices.Contains(some, m) })
}

func namesOf(members []*cluster.Member) string {
	var names []string
	for _, m := range members {
		names = append(names, m.Name)
	}
	return strings.Join(names, ", ")
}
