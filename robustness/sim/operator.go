package sim

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"time"

	"quoin.dev/server/errs"
	"quoin.dev/server/member"
	"quoin.dev/storage/backend"
	"quoin.dev/storage/state/membership"
)

// This file holds operator actions. Other faults may make these requests fail; the checks verify the resulting state.

const (
	maxMembers = 7
	// reconfigTimeout outlasts the faults of any plan.
	reconfigTimeout = 2 * time.Minute
)

func defragment(m *machine, _ injection) {
	_ = m.call(func(ctx context.Context, running *member.Member) error { return running.Defragment(ctx) })
}

// backup reads a snapshot like a slow client. One that is sent completely must be intact.
func backup(m *machine, s injection) {
	var data []byte
	err := m.call(func(_ context.Context, running *member.Member) error {
		db, err := running.Snapshots.OpenDatabase()
		if err != nil {
			return err
		}
		defer db.Close()
		select {
		case <-time.After(s.duration):
		case <-running.Links.Removed(): // a server closes its streams before it stops the member, which waits for this reader
			return errs.ErrStopped
		}
		data, err = io.ReadAll(db)
		return err
	})
	if err != nil {
		return
	}
	path := m.newVolume().dir + ".db"
	must(os.WriteFile(path, data, 0o600))
	if err := backend.Verify(path); err != nil {
		m.world.problem("expected %s to send an intact snapshot or none, found: %v", m.name, err)
	}
}

func moveLeader(m *machine, _ injection) {
	leader, _ := m.world.choose("leader", true)
	_ = leader[0].call(func(ctx context.Context, running *member.Member) error {
		all := running.Topology.Members()
		if len(all) == 0 {
			return nil
		}
		return running.Leadership.Move(ctx, all[rand.IntN(len(all))].ID)
	})
}

// addMember adds a learner, starts it and promotes it.
func addMember(victim *machine, _ injection) {
	w := victim.world
	if len(w.members()) == maxMembers || !w.reconfiguring.TryLock() {
		return
	}
	defer w.reconfiguring.Unlock()
	m := w.addMachine(true)
	if w.addLearner(m, w.members()); m.inCluster {
		w.startAndPromote(m, w.members())
	}
}

// addLearner adds m, which is then in the cluster unless the run has failed. It returns how many requests it has sent.
func (w *world) addLearner(m *machine, through []*machine) (requests int) {
	m.inCluster = w.reconfigure("added", m, through, func(ctx context.Context, at *member.Member, listed *membership.Member) (err error) {
		if listed == nil {
			requests++
			_, _, err = at.Reconfig.Add(ctx, []string{m.peerURL()}, true)
		}
		return err
	})
	return requests
}

func (w *world) startAndPromote(m *machine, through []*machine) {
	m.boot()
	w.reconfigure("promoted", m, through, func(ctx context.Context, at *member.Member, listed *membership.Member) (err error) {
		if listed == nil {
			return errors.New("it is not in the member list")
		}
		if listed.IsLearner {
			_, err = promote(at, ctx, listed.ID)
		}
		return err
	})
	if !w.ended {
		w.load.AddTarget(m.target())
	}
}

// removeMember removes an initial member. For an added member, a delayed retry of its addition could arrive after the removal.
func removeMember(m *machine, _ injection) {
	w := m.world
	if m.joined || len(w.members()) == 1 || !w.reconfiguring.TryLock() {
		return
	}
	defer w.reconfiguring.Unlock()
	w.remove(m, w.members())
	w.load.RemoveTarget(m.name)
}

func (w *world) remove(m *machine, through []*machine) {
	m.removing = true
	m.inCluster = !w.reconfigure("removed", m, through, func(ctx context.Context, at *member.Member, listed *membership.Member) (err error) {
		if listed != nil {
			_, err = at.Reconfig.Remove(ctx, listed.ID)
		}
		return err
	})
}

// invalidChange updates or removes a member that does not exist.
func invalidChange(m *machine, _ injection) {
	id := rand.Uint64() | 1
	err := m.call(func(ctx context.Context, at *member.Member) (err error) {
		if rand.IntN(2) == 0 {
			_, err = at.Reconfig.Update(ctx, id, []string{m.peerURL()})
		} else {
			_, err = at.Reconfig.Remove(ctx, id)
		}
		return err
	})
	if err == nil {
		m.world.problem("expected %s to reject a change of the unknown member %x, found that it succeeded", m.name, id)
	}
}

// reconfigure retries a change through any of the given members. An earlier attempt may have succeeded, so change gets the current
// entry of m in the member list, or nil.
func (w *world) reconfigure(
	goal string, m *machine, through []*machine, change func(context.Context, *member.Member, *membership.Member) error,
) bool {
	return w.retry(m.name+" to be "+goal, reconfigTimeout, func() error {
		return anyOf(through...).call(func(ctx context.Context, at *member.Member) error {
			if err := at.ReadIndex(ctx); err != nil {
				return err
			}
			return change(ctx, at, m.listedAt(at))
		})
	})
}

// listedAt returns the entry of m in a member's list, or nil.
func (m *machine) listedAt(at *member.Member) *membership.Member {
	for _, listed := range at.Topology.Members() {
		if slices.Contains(listed.PeerURLs, m.peerURL()) {
			return &listed
		}
	}
	return nil
}
