package sim

import (
	"math/rand/v2"
	"strings"
	"sync"
	"time"
)

// catchUpTime is about how long a member needs to reconnect and install a snapshot.
const catchUpTime = 2 * time.Second

// catchUp makes a member fall behind, so that it often needs a snapshot. It combines unfinished work on the member's disk with a
// disruption of the receiver or the sender.
func catchUp(m *machine, s injection) {
	const headStart = 500 * time.Millisecond // an isolated member starts no work
	var background sync.WaitGroup
	defer background.Wait()
	s.duration += time.Second
	if busy := anyOf(nil, freezeDatabase, stallBackground, stallBackground); busy != nil {
		background.Go(func() { busy(m, injection{duration: headStart + s.duration + rand.N(catchUpTime)}) })
		time.Sleep(headStart)
		if rand.IntN(2) == 0 {
			go defragment(m, s)
		}
	}
	isolate(m, s)
	for _, other := range s.others {
		m.world.network.Break(m.host, other.host) // otherwise the entries in flight would still arrive
	}
	rest := injection{duration: catchUpTime}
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
		time.Sleep(catchUpTime)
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
	logging := make(chan struct{})
	m.onLog = func(message string) {
		if !strings.Contains(message, topic) || rand.IntN(2) > 0 {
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
		anyOf(kill, powerCut)(m, injection{duration: restartDelay})
	case <-time.After(s.duration):
	}
}
