package sim

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"quoin.dev/server/errs"
	"quoin.dev/server/member"
)

// Members keep bounded histories of their terms and restarts. The functions in this file exceed those bounds.

// many returns a number between least and twice that, and rarely five times as much.
func many(least int) int {
	if rand.IntN(40) == 0 {
		least *= 5
	}
	return least + rand.IntN(least)
}

// age puts serving members through many elections, or one of them through many restarts. It returns that one, or nil.
func (w *world) age(members []*machine) (restarted *machine) {
	if rand.IntN(4) == 0 {
		restarted = anyOf(members...)
		restarted.crashLoop()
		return restarted
	}
	terms := many(35)
	w.logAll("%d leader transfers", terms)
	for deadline := w.now() + w.setup.stretch(recoveryTimeout); terms > 0 && w.now() < deadline; terms-- {
		transferAmong(members)
	}
	return nil
}

// transferAmong moves leadership from one of the members to another, and gives the new leader time to commit an entry.
func transferAmong(members []*machine) {
	members = shuffled(members)
	for i, m := range members {
		url := members[(i+1)%len(members)].peerURL()
		err := m.call(func(ctx context.Context, running *member.Member) error {
			for _, target := range running.Topology.Members() {
				if slices.Contains(target.PeerURLs, url) && running.Status().Leader == running.ID {
					return running.Leadership.Move(ctx, target.ID)
				}
			}
			return errs.ErrNotLeader
		})
		if err == nil {
			break
		}
	}
	if len(members) > 0 {
		members[0].world.sleep(around(50 * time.Millisecond))
	}
}

// crashLoop kills a member many times, each time shortly after it has started.
func (m *machine) crashLoop() {
	w, restarts := m.world, many(17)
	w.logAll("%d restarts of %s", restarts, m.name)
	for ; restarts > 0 && !w.failed(); restarts-- {
		w.retry(m.name+" to start", recoveryTimeout, func() error {
			return m.call(func(context.Context, *member.Member) error { return nil })
		})
		time.Sleep(rand.N(100 * time.Millisecond))
		m.kill()
	}
}
