package leadership

import "time"

// startupPoll is short compared to an election timeout.
const startupPoll = 10 * time.Millisecond

// ElectAlone lets the only voter of a cluster campaign without waiting for an election timeout. forcing reports whether
// --force-new-cluster is still removing the other voters.
func (c *Controller) ElectAlone(forcing func() bool) {
	poll := time.NewTicker(startupPoll)
	defer poll.Stop()
	for term := c.Node.Term(); c.Node.Leader() == 0 && c.Node.Term() == term; {
		voters := c.Topology.Voters()
		if len(voters) > 1 && !forcing() {
			return
		}
		// Retry: raft ignores this until the change that made this member a voter is applied.
		if len(voters) == 1 && voters[0] == c.ID {
			c.Node.Campaign()
		}
		select {
		case <-poll.C:
		case <-c.Stopper.Done():
			return
		}
	}
}

// ElectSoon skips most of the first election timeout once a quorum is connected (--initial-election-tick-advance). With pre-vote
// this does not disturb an existing leader.
func (c *Controller) ElectSoon() {
	if !c.Config.Raft.InitialElectionTickAdvance {
		return
	}
	poll := time.NewTicker(startupPoll)
	defer poll.Stop()
	for begun := time.Now(); c.Node.Leader() == 0 && time.Since(begun) < c.Config.Raft.ElectionTimeout; {
		if c.Topology.Electable() {
			c.Node.SkipWait()
			return
		}
		select {
		case <-poll.C:
		case <-c.Stopper.Done():
			return
		}
	}
}
