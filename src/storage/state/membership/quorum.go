package membership

// These are the rules of --strict-reconfig-check that need only the member list. A change is allowed if the voters that have ever
// started still form a quorum afterwards. The caller checks whether they are currently connected.

// MayAddVoter reports whether the started voters still form a quorum after an unstarted voter is added. A running single-voter
// cluster may always grow.
func (c *Cluster) MayAddVoter() bool {
	voters, started := c.voters(0)
	if voters == 1 && started == 1 {
		return true
	}
	return started >= (voters+1)/2+1
}

// MayRemoveVoter reports whether the started voters still form a quorum without id. A learner may always be removed.
func (c *Cluster) MayRemoveVoter(id uint64) bool {
	if m, ok := c.Member(id); ok && m.IsLearner {
		return true
	}
	voters, started := c.voters(id)
	return started >= voters/2+1
}

// MayPromote reports whether the started voters form a quorum after learner id is promoted.
func (c *Cluster) MayPromote(id uint64) bool {
	voters, started := c.voters(0)
	if learner, _ := c.Member(id); learner.Started() {
		started++
	}
	return started >= (voters+1)/2+1
}

func (c *Cluster) voters(except uint64) (voters, started int) {
	for _, m := range c.Members() {
		if m.IsLearner || m.ID == except {
			continue
		}
		voters++
		if m.Started() {
			started++
		}
	}
	return voters, started
}
