package corrupt

// verdict is what a comparison shows about this member's data. README.md has a row for each.
type verdict string

const (
	confirmed   verdict = "confirmed"
	outvoted    verdict = "outvoted"
	outnumbered verdict = "outnumbered"
	disputed    verdict = "disputed"
	undecided   verdict = "undecided"
)

// ballot counts the voters in one round. Those that it leaves out have not responded, or belong to a smaller group with other data.
type ballot struct {
	voters   int
	agreeing int // have this member's data, including itself
	opposing int // the largest group that agrees on other data
	keysOnly int // cannot compare a State; 0 in a comparison of keys
}

// prevails reports whether n voters are a majority of those that can take part.
func (b ballot) prevails(n int) bool { return n > (b.voters-b.keysOnly)/2 }

func (b ballot) verdict() verdict {
	// Without this, a cluster with etcd members would tolerate fewer failures.
	unopposed := b.opposing == 0 && b.agreeing+b.keysOnly > b.voters/2
	switch {
	case b.prevails(b.agreeing), unopposed:
		return confirmed
	case b.opposing > b.voters/2:
		return outvoted
	case b.prevails(b.opposing):
		return outnumbered
	case b.opposing > 0:
		return disputed
	}
	return undecided
}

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
	diverged     []uint64 // the result of dissenters
	voterMissing bool     // a voter has given no comparable hash
	last         bool     // no further attempt follows
	leads        bool
}

func (a attempt) finding() finding {
	switch {
	case len(a.diverged) == 0:
		return agreed
	case a.diverged[0] != unknownMember:
		return minority
	case a.voterMissing && !a.last:
		return incomplete
	case a.voterMissing && !a.leads:
		return unconcluded
	}
	return tied
}
