package sim

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"quoin.dev/server/member"
)

// The checks of a disaster. The lab has the same checks for real processes.
const (
	checkVotes    = "forgetful-vote"
	checkHistory  = "one-history"
	checkOnlyCopy = "only-copy"
)

func (d *disaster) report(check, format string, args ...any) {
	d.violation(check, "%s; %s", fmt.Sprintf(format, args...), d.describeVolumes())
}

func (d *disaster) describeVolumes() string {
	var states []string
	for _, m := range d.voters {
		f := d.volumeStates[m]
		states = append(states, fmt.Sprintf("%s %s (epoch %d, bump %d)", m.name, f.kind, f.epoch, f.bump))
	}
	return strings.Join(states, ", ")
}

// check verifies the final state of the members.
func (d *disaster) check() {
	rareMixed.ReachIf(d.twoIDs && d.count(restored) > 0 && d.count(wiped) > 0)
	served, serving := d.readAll()
	missing := missingKeys(served, d.written)
	switch {
	case len(serving) == 0:
		rareStuck.Reach()
	case len(missing) == 0:
		rareHealed.Reach()
	case d.mayResume() && len(missingKeys(served, d.survivingWrites())) == 0:
		rareResumed.Reach()
	case !d.hasUnawareQuorum():
		d.report(checkVotes, "expected every quorum to include a member that can detect another's data loss, found %s serving without %v",
			serving[0].name, missing)
	default:
		rareForked.Reach()
	}
	if d.mustHeal() {
		for _, m := range d.voters {
			if !slices.Contains(serving, m) && d.volumeStates[m].kind != restored {
				_, _, err := m.read()
				d.report("recovery", "expected the cluster to heal, found at %s: %v", m.name, err)
			}
		}
	}
	// Only the members that do not serve can have the missing writes.
	if missing := missingKeys(served, d.survivingWrites()); len(missing) > 0 {
		d.checkRecoverable(serving, missing)
	}
}

// readAll returns the keys that the cluster serves, and the members that serve them.
func (d *disaster) readAll() (served keys, serving []*machine) {
	type history struct {
		at       *machine
		keys     keys
		revision int64
	}
	served, histories := keys{}, map[uint64]history{}
	for _, m := range d.voters {
		found, revision, err := m.read()
		if err != nil {
			continue
		}
		cluster := d.clusterOf(m)
		if h, ok := histories[cluster]; ok && (revision != h.revision || !maps.Equal(found, h.keys)) {
			d.report(checkHistory, "expected linearizable reads to agree, found %d keys up to revision %d at %s, and %d up to %d at %s",
				len(h.keys), h.revision, h.at.name, len(found), revision, m.name)
		}
		histories[cluster], serving = history{m, found, revision}, append(serving, m)
		maps.Copy(served, found)
	}
	return served, serving
}

// clusterOf returns the cluster ID of a serving member if two clusters may serve, and otherwise 0. Members of different clusters exchange no
// reports, so one that has bootstrapped again looks like one that an operator has split off from the restored cluster.
func (d *disaster) clusterOf(m *machine) (id uint64) {
	if d.twoIDs && d.count(restored) > 0 && d.bootstrapsAgain() {
		_ = m.call(func(_ context.Context, running *member.Member) error { id = running.ClusterID; return nil })
	}
	return id
}

// bootstrapsAgain reports whether a majority of the initial members is wiped. Their flags still list only each other, however much the
// cluster has grown.
func (d *disaster) bootstrapsAgain() bool {
	return count(d.voters, func(m *machine) bool { return !m.joined && d.volumeStates[m].kind == wiped }) > d.setup.Members/2
}

// missingKeys returns the wanted keys that are not in found, sorted.
func missingKeys(found, wanted keys) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(wanted)), func(key string) bool { return found[key] })
}

// survivingWrites returns the acknowledged writes that are certain to be on some volume after the outage.
func (d *disaster) survivingWrites() keys {
	newest, holders := -1, 0
	last := len(d.epochs) - 1
	for _, f := range d.volumeStates {
		if f.epoch == last {
			holders++
		} else {
			newest = max(newest, f.epoch)
		}
	}
	// A write just before the outage is only known to be on a quorum of the members that were up.
	if quorum := len(d.voters)/2 + 1; holders+quorum > len(d.epochs[last].up) {
		newest = last
	} else if holders > 0 {
		newest = last - 1
	}
	if newest < 0 {
		return nil
	}
	return d.epochs[newest].written
}

// checkRecoverable follows the manual and forces a new cluster on each member that does not serve. Each missing key must be on some member.
func (d *disaster) checkRecoverable(serving []*machine, missing []string) {
	for _, m := range d.voters {
		m.holds = 1
		m.kill()
	}
	for _, m := range d.voters {
		if slices.Contains(serving, m) || d.volumeStates[m].kind == wiped || len(missing) == 0 {
			continue
		}
		m.holds, m.forced = 0, true
		d.retry(m.name+" to serve as a new cluster", recoveryTimeout, func() error {
			found, _, err := m.read()
			if err == nil {
				missing = slices.DeleteFunc(missing, func(key string) bool { return found[key] })
			}
			return err
		})
		m.holds = 1
		m.kill()
		time.Sleep(restartDelay)
	}
	if len(missing) > 0 {
		d.report(checkOnlyCopy, "expected acknowledged writes that a member still had to survive, found that no member has %v", missing)
	}
}

// hasUnawareQuorum reports whether some quorum includes a member that has lost data, but no member that can detect the loss. Such a quorum
// may continue from the data that it has.
func (d *disaster) hasUnawareQuorum() bool {
	// If a restored cluster is the only one that responds, an added member cannot tell that it has served before.
	joinsRestored := d.joinedBlindly && d.count(restored) > 0
	if d.bootstrapsAgain() || joinsRestored {
		return true
	}
	for set := 1; set < 1<<len(d.voters); set++ {
		var group []*machine
		for i, m := range d.voters {
			if set&(1<<i) != 0 {
				group = append(group, m)
			}
		}
		lostData := slices.ContainsFunc(group, func(m *machine) bool { return d.volumeStates[m].kind != kept })
		detected := slices.ContainsFunc(group, func(a *machine) bool {
			return slices.ContainsFunc(group, func(b *machine) bool { return d.canDetect(a, b) })
		})
		if len(group) > len(d.voters)/2 && lostData && !detected {
			return true
		}
	}
	return false
}

// canDetect reports whether witness can detect that it must not form a cluster with m.
func (d *disaster) canDetect(witness, m *machine) bool {
	own, other := d.volumeStates[witness], d.volumeStates[m]
	if own.kind == restored || other.kind == restored {
		return own != other
	}
	for i := other.epoch + 1; i <= own.epoch; i++ {
		if up := d.epochs[i].up; slices.Contains(up, witness) && slices.Contains(up, m) {
			return true
		}
	}
	return false
}

// count returns how many members have the given kind of volume state.
func (d *disaster) count(kind string) (n int) {
	for _, f := range d.volumeStates {
		if f.kind == kind {
			n++
		}
	}
	return n
}

// mayResume reports whether rollbacks alone have left no intact quorum. Once all members are up, they may continue from the longest
// log. That loses only the writes that are on no volume.
func (d *disaster) mayResume() bool {
	return d.count(kept) <= len(d.voters)/2 && d.count(kept)+d.count(rolledBack) == len(d.voters)
}

// hasUntraceableCopy reports whether the peers of a rolled-back member may list neither the terms nor the runs of its copy.
func (d *disaster) hasUntraceableCopy() bool {
	return slices.ContainsFunc(d.voters, func(m *machine) bool {
		since := d.epochs[d.volumeStates[m].epoch+1:]
		return d.volumeStates[m].kind == rolledBack && slices.ContainsFunc(since, func(e epoch) bool { return e.crashLooped == m }) &&
			slices.ContainsFunc(since, func(e epoch) bool { return e.manyElections })
	})
}

// mustHeal reports whether a majority has kept its volumes or must resume, and no quorum can have started another history.
func (d *disaster) mustHeal() bool {
	return (d.mayResume() && !d.hasUntraceableCopy() || d.count(kept) > len(d.voters)/2) && !d.hasUnawareQuorum()
}
