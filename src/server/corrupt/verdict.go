package corrupt

import "quoin.dev/server/internal/safety/ballot"

// finding is what one attempt to compare the hash of a compaction shows about the cluster. README.md has a row for each.
type finding string

const (
	agreed      finding = "agreed"
	minority    finding = "minority"
	incomplete  finding = "incomplete"
	unconcluded finding = "unconcluded"
	tied        finding = "tied"
)

// attempt is the evidence for a finding.
type attempt struct {
	ballot.Ballot
	last  bool // no further attempt follows
	leads bool
}

func (a attempt) finding() finding {
	voterMissing := a.Agreeing+len(a.Opponents) < a.Voters
	switch {
	case len(a.Dissenters) > 0:
		return minority
	case !a.Tied:
		return agreed
	case voterMissing && !a.last:
		return incomplete
	case voterMissing && !a.leads:
		return unconcluded
	}
	return tied
}
