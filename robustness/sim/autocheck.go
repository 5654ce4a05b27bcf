package sim

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/pkg/rare"
	"quoin.dev/quoin/robustness/history"

	"quoin.dev/server/member"
	"quoin.dev/storage/state/membership"
)

const (
	checkDurable = "durable"
	checkQuorum  = "quorum"
)

// maxOutage is how long writes may fail without faults while a majority of the voters is running.
const maxOutage = 20 * time.Second

func autoVerdicts() []history.Verdict {
	return []history.Verdict{
		{Check: checkDurable, What: "A linearizable read returns every acknowledged write.", Judged: "each readiness probe"},
		{Check: checkHistory, What: "All members that serve belong to one cluster.", Judged: "each readiness probe"},
		{Check: checkQuorum, What: "Upgrades and evictions keep the quorum.", Judged: "each exit before the first fault"},
	}
}

// audit writes keys to a release and checks its guarantees.
type audit struct {
	*statefulSet
	written   keys
	clusterID uint64
	keysAt    map[int64]keys         // by revision
	served    map[*machine]time.Time // time of the last successful probe
	lostAt    map[*machine]time.Time // time of the last volume loss
	// voters (as sorted ordinals) and learners are the member list at the highest applied index.
	voters    []int
	learners  int
	applied   uint64
	exits     []exit    // the last exit of each ordinal
	lookedNew time.Time // when looksNew was last true
	quorate   bool      // a probe has succeeded since a majority was last down
	quorateAt time.Time // when quorate last became true
	faulty    bool      // a fault was injected
	writable  time.Time // when a write last succeeded or was not expected to
}

func newAudit(s *statefulSet) *audit {
	for _, l := range limits {
		rare.New(LimitPrefix + string(l))
	}
	return &audit{
		statefulSet: s, written: keys{}, keysAt: map[int64]keys{}, exits: make([]exit, listedMembers),
		served: map[*machine]time.Time{}, lostAt: map[*machine]time.Time{},
	}
}

func (m *machine) isRunning() bool { return m.process != nil && m.process.member != nil }

// write writes a new key through any running member, even one that is terminating or not ready.
func (a *audit) write() {
	running := slices.DeleteFunc(a.members(), func(m *machine) bool { return !m.isRunning() })
	if len(running) == 0 {
		return
	}
	m, began := anyOf(running...), a.now()
	if key, err := m.put(); err == nil {
		a.written[key], a.writable = true, time.Now()
		a.record.Operations = append(a.record.Operations, history.Operation{
			Member: m.name, Call: began, Return: a.now(), Outcome: history.OK, Request: &pb.PutRequest{Key: []byte(key)},
		})
	}
}

// probe reports whether a member is ready, and checks the keys that it serves.
func (a *audit) probe(m *machine) bool {
	p, acknowledged := m.process, maps.Clone(a.written)
	found, revision, err := m.read()
	if err != nil {
		return false
	}
	var clusterID uint64
	var s member.Status
	if m.call(func(_ context.Context, running *member.Member) error {
		clusterID, s = running.ClusterID, running.Status()
		return nil
	}) != nil || m.process != p {
		return false
	}
	if a.clusterID = cmp.Or(a.clusterID, clusterID); clusterID != a.clusterID {
		a.violation(checkHistory, "expected %s to serve cluster %x, found %x", m.name, a.clusterID, clusterID)
	}
	if missing := missingKeys(found, acknowledged); len(missing) > 0 {
		a.violation(checkDurable, "expected %s to serve every acknowledged write, found it without %d, such as %s", m.name, len(missing), missing[0])
	}
	if first, seen := a.keysAt[revision]; !seen {
		a.keysAt[revision] = found
	} else if !maps.Equal(first, found) {
		a.violation(checkHistory, "expected %s to serve the same keys at revision %d as an earlier read, found others", m.name, revision)
	}
	if !a.quorate {
		a.quorateAt = time.Now()
	}
	a.served[m], a.quorate = time.Now(), true
	return !s.Learner && len(s.Unwell) == 0
}

func (a *audit) sawMembers(applied uint64, members []membership.Member) {
	if applied < a.applied || applied == 0 {
		return
	}
	a.applied, a.voters = applied, nil
	for i, m := range a.machines {
		if slices.ContainsFunc(members, func(l membership.Member) bool { return !l.IsLearner && l.PeerURLs[0] == m.peerURL() }) {
			a.voters = append(a.voters, i)
		}
	}
	a.learners = len(members) - len(a.voters)
}

// oldSize returns the smallest size that includes all voters.
func (a *audit) oldSize() int {
	if len(a.voters) == 0 {
		return a.setup.Members
	}
	return slices.Max(a.voters) + 1
}

func (a *audit) majority(of func(ordinal int) bool) bool {
	return count(a.voters, of) > len(a.voters)/2
}

// check runs after each pass of the controller, and verifies that a running majority accepts writes.
func (a *audit) check() {
	if a.looksNew() {
		a.lookedNew = time.Now()
	}
	up := a.majority(func(i int) bool { return a.machines[i].isRunning() })
	a.quorate = a.quorate && up
	if a.faulty || !up {
		a.writable = time.Now()
	} else if time.Since(a.writable) > maxOutage && !a.failed() {
		a.violation(checkQuorum, "expected a write within %v while a majority of the voters %v runs, found none", maxOutage, a.voters)
	}
}

// waitedInVainFor reports whether a peer was pending for most of this pod's shutdown delay.
func (p *pod) waitedInVainFor(peer *pod) bool {
	return peer != nil && (peer.runningSince.IsZero() || peer.runningSince.Sub(p.signaled) > maxShutdownDelay-maxOutage)
}

// drained verifies that the cluster keeps its quorum without a member that has decided to exit.
func (a *audit) drained(p *pod) {
	waited := time.Since(p.signaled) >= a.setup.Chart.ScaleDownWait
	a.stopped(p, waited)
	var running [listedMembers]bool
	for i, m := range a.machines {
		running[i] = m.isRunning() && !m.process.stopping
	}
	runs := func(i int) bool { return running[i] }
	// A peer that has only just started may still have been starting in the last reports that this member read.
	stays := func(i int) bool {
		return running[i] && a.pods[i] != nil && !a.pods[i].terminating && time.Since(a.pods[i].runningSince) >= reportAge
	}
	// The first member exits if all are terminating, even while this one is deciding to rely on it.
	reliedOnFirst := p.signaled.Before(a.exits[0].at) && time.Since(a.exits[0].at) < reportAge &&
		a.majority(func(i int) bool { return i == 0 || runs(i) })
	gaveUp := waited && time.Since(a.quorateAt) < reportAge // its wait ended before it could see the quorum again
	if a.faulty || !a.quorate || gaveUp {
		return
	}
	for _, m := range a.members() { // the last sample may precede a removal
		_ = m.call(func(_ context.Context, running *member.Member) error {
			a.sawMembers(running.Status().Applied, running.Topology.Members())
			return nil
		})
	}
	switch {
	case a.majority(runs), !a.majority(func(i int) bool { return i == p.ordinal || runs(i) }), a.replicas == 0:
	case time.Since(p.signaled) >= maxShutdownDelay && slices.ContainsFunc(a.pods, p.waitedInVainFor):
		delayExpired.reach()
	case len(a.voters) <= 2 && (p.ordinal < a.replicas || waited):
		restartOfTwo.reach()
	case !slices.ContainsFunc(a.voters, stays) && (p.ordinal == 0 || reliedOnFirst || waited):
		allTerminating.reach()
	default:
		a.violation(checkQuorum, "expected %s to keep running for the quorum of the voters %v at size %d, found that it exited at %v",
			p.name, a.voters, a.replicas, a.now())
	}
}
