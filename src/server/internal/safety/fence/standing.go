package fence

import (
	"context"
	"slices"

	"quoin.dev/server/internal/data/lineage"
	"quoin.dev/storage/state/membership"
)

// Standing returns what comparisons have shown about this member's data.
func (f *Fence) Standing() lineage.Standing {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.state.Standing
}

// SetStanding replaces that, and returns once it is on disk. A failure is reported to OnFatal.
func (f *Fence) SetStanding(s lineage.Standing) {
	f.mu.Lock()
	if f.state.Standing != s {
		f.state.Standing = s
		f.edits++
	}
	f.mu.Unlock()
	_ = f.flush(context.Background(), false) // also during a shutdown, which flushes the database
}

// PeerContests reports whether a voter that takes part in comparisons may lack a write that etcd has acknowledged.
func (f *Fence) PeerContests() bool {
	members := f.Members()
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.ContainsFunc(members, func(m membership.Member) bool {
		p := f.peers[m.ID]
		return p != nil && p.report != nil && !m.IsLearner && p.report.Contested && !p.report.Abstains()
	})
}
