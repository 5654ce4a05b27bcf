package leadership

// Report is what a member tells its peers every second, so that each has the same picture of all links. It keeps its length while
// all is well.
type Report struct {
	// Fit means that the member could take over as the leader.
	Fit bool `json:"fit,omitempty"`
	// Calm is the number of rounds, up to recentRounds, since the member's own work could last explain that it responds late.
	Calm int `json:"calm,omitempty"`
	// MilliCPU is Load.MilliCPU in the last round, or 0 if the member was about idle.
	MilliCPU int `json:"cpu,omitempty"`
	// Links describes the other voters.
	Links map[uint64]Link `json:"links,omitempty"`
	// Moves holds the age in minutes of each recent automatic handover in the cluster, by the term that it ended.
	Moves map[uint64]int `json:"moves,omitempty"`
}

// Link is how one member sees another.
type Link struct {
	// Connected means that the raft streams have been up for steadyRounds.
	Connected bool `json:"connected,omitempty"`
	// Silent means that no report has arrived for silentRounds. An etcd member sends none.
	Silent bool `json:"silent,omitempty"`
	// Quiet is the age of the last report in quietSteps, rounded up. It is irregular unless reports have come without a long gap for
	// steadyRounds.
	Quiet int `json:"quiet"`
	// RoundTripMS is the shortest recent round trip of a probe, rounded up. It is 0 until a probe has succeeded.
	RoundTripMS int `json:"rtt,omitempty"`
	// LateMS is the time by which probes were late in each of recentRounds, from the current one back. It is empty if none was.
	// Otherwise its length is fixed, because a report that keeps its length is sent as a delta.
	LateMS []int `json:"late,omitempty"`
	// EarlierMS is the sum of that time over the rounds before, up to rememberedRounds.
	EarlierMS int `json:"earlier,omitempty"`
}

// lateMS sums the latest rounds.
func (l Link) lateMS(rounds int) (sum int) {
	for _, ms := range l.LateMS[:min(max(rounds, 0), len(l.LateMS))] {
		sum += ms
	}
	return sum
}

// steady reports whether the streams and the reports have been uninterrupted for steadyRounds.
func (l Link) steady() bool { return l.Connected && l.Quiet < irregular }
