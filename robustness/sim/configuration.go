package sim

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"quoin.dev/server/errs"
	"quoin.dev/server/member"
	"quoin.dev/storage/state/apply"
)

// checkConfiguration fails if a member has applied all that it knows to be committed, and raft has other voters or learners than its
// member list. Such a member counts the wrong quorum once it leads, which the history shows only after further faults.
const checkConfiguration = "configuration"

var errUnapplied = errors.New("it has committed entries to apply")

// compareConfiguration returns an error if the member is not at a point at which the two must be equal. It runs inside the process.
func (m *machine) compareConfiguration(running *member.Member) error {
	// The order matters. Both indexes only grow, so if they are equal, nothing was applied or restored between the three reads.
	applied := running.Status().Applied
	var voters, learners []uint64
	err := running.Store.View(func(s *apply.State) error {
		for _, listed := range s.Members.Copy(nil).Members() { // the copy omits the members that a new one knows in advance
			if listed.IsLearner {
				learners = append(learners, listed.ID)
			} else {
				voters = append(voters, listed.ID)
			}
		}
		return nil
	})
	status := running.Node.Status()
	switch {
	case err != nil:
		return err
	case status.ID == 0:
		return errs.ErrStopped
	case status.HardState.GetCommit() != applied:
		return errUnapplied
	}
	m.world.configurations++
	raftVoters, raftLearners := slices.Sorted(maps.Keys(status.Config.Voters.IDs())), slices.Sorted(maps.Keys(status.Config.Learners))
	if !slices.Equal(raftVoters, voters) || !slices.Equal(raftLearners, learners) {
		m.world.violation(checkConfiguration, "expected raft on %s to have the voters %x and the learners %x of its member list at index %d, "+
			"found the voters %x and the learners %x", m.name, voters, learners, applied, raftVoters, raftLearners)
	}
	return nil
}

// compareConfigurations compares on each running member, before a restart can hide a difference. It gives up on a member that does not
// apply its entries soon, since a fault may be permanent.
func (w *world) compareConfigurations(members ...*machine) {
	const attempts = 20
	for _, m := range members {
		for range attempts {
			err := m.call(func(_ context.Context, running *member.Member) error { return m.compareConfiguration(running) })
			if !errors.Is(err, errUnapplied) {
				break
			}
			time.Sleep(around(w.setup.commitTime()))
		}
	}
}
