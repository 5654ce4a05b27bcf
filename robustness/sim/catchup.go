package sim

import (
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/errs"
)

// catchUpTime is about how long a member needs to reconnect and install a snapshot.
const catchUpTime = 2 * time.Second

// catchUp makes a member fall behind, so that it often needs a snapshot. It combines unfinished work on the member's disk with a
// disruption of the receiver or the sender.
func catchUp(m *machine, s injection) {
	const headStart = 500 * time.Millisecond // an isolated member starts no work
	var background sync.WaitGroup
	defer background.Wait()
	s.duration += m.world.setup.stretch(time.Second)
	rest := injection{duration: m.world.setup.stretch(catchUpTime)}
	if busy := anyOf(nil, freezeDatabase, stallBackground, stallBackground); busy != nil {
		background.Go(func() { busy(m, injection{duration: headStart + s.duration + rand.N(rest.duration)}) })
		time.Sleep(headStart)
		if rand.IntN(2) == 0 {
			go defragment(m, s)
		}
	}
	fallBehind(m, s)
	switch rand.IntN(6) {
	case 0:
		powerCutWithin(12, m)
	case 1, 2:
		crashAtLog(m, rest, anyOf("snapshot", "applying snapshot")) // many messages precede the installation
	case 3:
		time.AfterFunc(rand.N(time.Second), func() { moveLeader(m, s) })
		slowDisk(m, rest)
	case 4:
		leader, _ := m.world.choose("leader", true)
		time.AfterFunc(rand.N(time.Second), func() { transferAmong(s.others) })
		freezeDatabase(leader[0], rest)
	default:
		time.Sleep(rest.duration)
	}
}

// snapshotTwice makes a member need a second snapshot while the installation of the first waits for its disk.
func (q *quiet) snapshotTwice() {
	outage := q.setup.stretch(4 * time.Second) // enough for an election and more writes than the log keeps
	up := shuffled(q.healthy)
	m, s := up[0], injection{duration: outage, others: up[1:]}
	if !q.setup.sendsSnapshots() || !q.allHealthy() || len(s.others) <= len(up)/2 {
		return
	}
	// The leader prefers a snapshot only if the missed entries outweigh the database.
	defer repeat(30*time.Millisecond, func() { anyOf(s.others...).growLog(8 << 10) })()
	fallBehind(m, s)
	if awaitLog(m, outage, func(message string) bool { return message == "applying snapshot" }) {
		var stall sync.WaitGroup
		stall.Go(func() { stallBackground(m, injection{duration: 2 * outage}) })
		time.AfterFunc(outage/2, func() { transferAmong(s.others) }) // the sender of a snapshot keeps the entries that follow it
		fallBehind(m, s)
		stall.Wait()
	}
}

// growLog tries to add an entry of a given size that changes nothing in the database. It does not log in, which would
// need a quorum.
func (m *machine) growLog(bytes int) {
	request := &pb.InternalRaftRequest{DeleteRange: &pb.DeleteRangeRequest{Key: make([]byte, bytes)}}
	_ = m.proposeWith(submitAnonymously, request)
}

// catchUpAcrossOverwrite makes a member catch up from a part of the leader's WAL in which entries were overwritten.
func (q *quiet) catchUpAcrossOverwrite() {
	if !q.allHealthy() || len(q.healthy) < 3 {
		return
	}
	// A leader sends from its WAL what the flags promise and its memory does not hold.
	before := q.setup
	q.setup.MemoryBytes, q.setup.Flags = tinyBudgetBytes, append(slices.Clip(q.setup.Flags), "--snapshot-catchup-entries=5000")
	sender := anyOf(q.healthy...)
	sender.kill()
	serving := q.awaitServing(q.healthy)
	if q.setup = before; !serving || !q.makeLeader(sender) {
		return
	}
	absent := q.deposeWithEntries(sender)
	defer release(absent)
	if q.write([]*machine{sender}) && q.makeLeader(sender) {
		for range 4 {
			sender.growLog(40 << 10)
		}
	}
}

// deposeWithEntries isolates a leader while it appends entries, until another is elected. It holds down a third member before that
// learns of any later commit, and returns it.
func (q *quiet) deposeWithEntries(old *machine) (absent *machine) {
	others, elected := without(q.healthy, old), make(chan *machine, 1)
	for _, m := range others {
		defer q.network.cut(old.host, m.host)()
		defer q.network.Break(old.host, m.host)
		m.onLog = func(message string) {
			if strings.Contains(message, "became leader") && len(elected) == 0 {
				elected <- m
			}
		}
	}
	go old.growLog(1)
	select {
	case leader := <-elected:
		others = without(others, leader)
	case <-time.After(q.setup.stretch(recoveryTimeout)):
		q.problem("expected an election without %s, found none", old.name)
	}
	absent = anyOf(others...)
	holdDown(absent)
	return absent
}

// makeLeader moves leadership to a member.
func (w *world) makeLeader(m *machine) bool {
	return w.retry(m.name+" to lead", recoveryTimeout, func() error {
		for _, from := range without(w.members(), m) {
			if from.leads() {
				transferAmong([]*machine{from, m})
			}
		}
		if !m.leads() {
			return errs.ErrNotLeader
		}
		return m.call(serves)
	})
}

// fallBehind isolates a member, and drops the messages that were sent to it meanwhile.
func fallBehind(m *machine, s injection) {
	isolate(m, s)
	for _, other := range s.others {
		m.world.network.Break(m.host, other.host) // otherwise the entries in flight would still arrive
	}
}

// stallBackground stalls the syncs of snapshot files and database copies that start in the first second of the fault. Later syncs
// overtake them.
func stallBackground(m *machine, s injection) {
	m.disk.stalledUntil = extend(m.disk.stalledUntil, s.duration)
	injection{duration: time.Second}.hold(&m.disk.stalling)
	time.Sleep(s.duration - time.Second)
}

// crashAtLog crashes a member while it logs one of its next messages that contain topic. Steps without a sync between them take no
// simulated time, so a crash at a random instant almost never separates them.
func crashAtLog(m *machine, s injection, topic string) {
	if awaitLog(m, s.duration, func(message string) bool { return strings.Contains(message, topic) && rand.IntN(2) == 0 }) {
		anyOf(kill, powerCut)(m, injection{duration: restartDelay})
	}
}

// awaitLog reports whether a member logs a matching message in time. The goroutine that logs it pauses, so that the caller acts first.
func awaitLog(m *machine, timeout time.Duration, matches func(message string) bool) bool {
	logging := make(chan struct{})
	m.onLog = func(message string) {
		if !matches(message) {
			return
		}
		select {
		case logging <- struct{}{}:
			time.Sleep(time.Millisecond)
		default: // the fault is no longer active
		}
	}
	select {
	case <-logging:
		return true
	case <-time.After(timeout):
		return false
	}
}
