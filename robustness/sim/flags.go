package sim

import (
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"time"

	"quoin.dev/pkg/damage"
	"quoin.dev/pkg/rare"

	"quoin.dev/storage/layout"
)

var rareForcedRepaired = rare.New("sim: a member lost files or repaired itself while --force-new-cluster was still set")

// mishaps are what may happen to a member whose flags were forgotten. Each returns once the member may start again.
var mishaps = map[string]func(*machine){
	"restart":    func(m *machine) { m.restartAnyhow(rand.N(2 * time.Second)) },
	"delete-db":  (*machine).deleteDatabase,
	"damage-db":  func(m *machine) { damageDatabase(m, injection{duration: rand.N(2 * time.Second)}) },
	"damage-wal": func(m *machine) { damageWAL(m, injection{duration: rand.N(2 * time.Second)}) },
	"wipe":       func(m *machine) { wipe(m, injection{}) },
}

// playForgottenFlags follows rebuild. The added members still have --initial-cluster-state=existing, and the first --force-new-cluster.
func (w *world) playForgottenFlags() {
	all, writer := w.members(), w.newKeyWriter()
	forced := all[0]
	if rand.IntN(2) == 0 { // it has got the same settings as the others
		forced.joined = true
		forced.listPeers()
	}
	if rand.IntN(3) == 0 {
		w.playWrong(func(d *divergence) { d.oneWrongAt(forced) })
		return
	}
	if rand.IntN(4) == 0 { // the manual ends a dispute this way
		anyOf(all...).unchecked = true
	}
	for range 1 + rand.IntN(3) {
		name, victim := anyOf(slices.Sorted(maps.Keys(mishaps))...), anyOf(forced, forced, forced, anyOf(all...))
		w.logAll("mishap %s of %s", name, victim.name)
		stop := repeat(w.setup.stretch(200*time.Millisecond), func() { _ = writer.writeOnce(anyOf(all...)) })
		mishaps[name](victim)
		stop()
		rareForcedRepaired.ReachIf(victim.forced && name != "restart")
		if !w.awaitServing(all) || !writer.expectOneCluster(all) {
			return
		}
		w.awaitRejoined(all)
		if !writer.restartForced() {
			return
		}
	}
}

// restartAnyhow stops or kills the member, or cuts its power.
func (m *machine) restartAnyhow(down time.Duration) {
	anyOf(kill, restart, powerCut)(m, injection{duration: down})
}

// deleteDatabase removes the database of a member that is down.
func (m *machine) deleteDatabase() {
	m.impair(func() bool {
		m.takeDownAnd(injection{}, func(bool) {
			m.damaged[damage.Database] = true
			m.editVolume(func(v volume) { must(os.Remove(layout.DBPath(v.dir))) })
		})
		return true
	})
}

// refusesFlag reports whether a member that may have lost data has exited because of --force-new-cluster. That is safe, and the operator
// then removes the flag.
func (p *process) refusesFlag(err error) bool {
	m := p.machine
	lostData := m.swapped || m.impaired
	if m.world.setup.Second == "" || !m.forced || !lostData || !strings.Contains(err.Error(), "--force-new-cluster") {
		return false
	}
	m.forced = false
	return true
}

// restartForced restarts a member that still has --force-new-cluster, sometimes while it reaches no peer. The flag must have no effect.
func (l keyWriter) restartForced() bool {
	all := l.members()
	for _, m := range all {
		if !m.forced {
			continue
		}
		l.logAll("restarting %s, which still has --force-new-cluster", m.name)
		m.restartAnyhow(0)
		if rand.IntN(3) == 0 {
			isolate(m, injection{l.setup.stretch(5 * time.Second), without(all, m)})
		}
		if !l.awaitServing(all) {
			return false
		}
	}
	return l.expectOneCluster(all)
}

// expectOneCluster writes through each of the members, and verifies that each serves all writes.
func (l keyWriter) expectOneCluster(members []*machine) bool {
	for _, m := range members {
		l.retry("a write through "+m.name, recoveryTimeout, func() error { return l.writeOnce(m) })
	}
	for _, m := range members {
		l.retry(m.name+" to serve", recoveryTimeout, func() error {
			found, _, err := m.read()
			if missing := missingKeys(found, l.written); err == nil && len(missing) > 0 {
				l.violation(checkHistory, "expected one cluster to accept writes, found that %s serves without the acknowledged writes %v "+
					"(--force-new-cluster is set on it: %v)", m.name, missing, m.forced)
			}
			return err
		})
	}
	return !l.failed()
}
