// Package lineage describes where a member's data comes from, and decides from two such descriptions whether a member has
// forgotten something or whether the two have different histories.
//
// It is pure, except for File. Package fence exchanges the descriptions and acts on the verdicts.
package lineage

import (
	"math"
	"math/rand/v2"
	"slices"
)

// MaxRuns bounds Directory.Runs, and MaxKept Directory.Kept. Released members reject more runs. Only tests change them.
var MaxRuns, MaxKept = 16, 32

// Directory identifies a data directory and the state that it has reached. Values are immutable.
//
// Invariants: Runs is not empty, and their numbers are consecutive.
type Directory struct {
	// Incarnation counts how often the member has rejoined. A higher one supersedes everything that is known about a lower one.
	Incarnation uint64 `json:"incarnation"`
	// ID is random. It distinguishes an emptied directory from the original.
	ID   uint64 `json:"id"`
	Runs []Run  `json:"runs"`
	// Kept are runs before those that a peer may have seen last; see pins.go.
	Kept []Run `json:"kept,omitempty"`
	Pins pins  `json:"pins,omitempty"`
	// Lost means that this incarnation is known to have forgotten something. It never votes again.
	Lost bool `json:"lost,omitempty"`
	// Resumed is the last time that the member got its vote back without a leader.
	Resumed Resume `json:"resumed,omitzero"`
	// Served is the number of the last run in which a quorum committed a proposal of this member, or 0; see served.go.
	Served uint64 `json:"served,omitempty"`
	// Apart lists the IDs of the peers' directories that have the history from which this one was rolled back.
	Apart []uint64 `json:"apart,omitempty"`
	// Volumes are those of the latest run.
	Volumes Volumes `json:"volumes,omitzero"`
}

// Resume records that a rolled-back majority continued from the longest log.
type Resume struct {
	Incarnation uint64 `json:"incarnation"`
	// Floor is the end of that log. The member elects no shorter one, not even its own.
	Floor Position `json:"floor"`
}

// Run is one process that has used a directory. A copy that is put back continues with another ID under a number that was used
// before, or ends a run earlier than a peer saw it.
type Run struct {
	Number uint64 `json:"number"`
	ID     uint64 `json:"id"`
	// End is how far the run has synced the WAL; see wal.WAL.Position.
	End uint64 `json:"end"`
}

// newID returns a random ID other than 0.
func newID() uint64 { return rand.Uint64() | 1 }

// NewDirectory returns the identity of a directory that has none yet, in its first run.
func NewDirectory(position uint64) Directory {
	return Directory{ID: newID(), Runs: []Run{{Number: 1, ID: newID(), End: position}}}
}

// Process returns the ID of the latest run.
func (d Directory) Process() uint64 { return d.latest().ID }

func (d Directory) latest() Run { return d.Runs[len(d.Runs)-1] }

// At returns d with its latest run at a position.
func (d Directory) At(position uint64) Directory {
	d.Runs = slices.Clone(d.Runs)
	d.Runs[len(d.Runs)-1].End = position
	return d
}

// Restarted returns d with a new run. The previous one ends where the WAL was found to end.
func (d Directory) Restarted(position uint64) Directory {
	runs := append(d.At(position).Runs, Run{Number: d.latest().Number + 1, ID: newID(), End: position})
	excess, oldestPin := max(0, len(runs)-MaxRuns), uint64(math.MaxUint64)
	for _, pin := range d.Pins {
		oldestPin = min(oldestPin, pin)
	}
	kept := slices.DeleteFunc(slices.Concat(d.Kept, runs[:excess]), func(r Run) bool { return r.Number < oldestPin })
	if d.Runs, d.Kept = runs[excess:], nil; len(kept) > 0 {
		d.Kept = thin(kept, func(r Run) uint64 { return r.Number }, d.Pins, 0, MaxKept)
	}
	return d
}

// Renewed returns an incarnation after both d's and the given one, in the same process.
func (d Directory) Renewed(after uint64) Directory {
	return Directory{Incarnation: max(d.Incarnation, after) + 1, ID: newID(), Runs: []Run{d.latest()}, Resumed: d.Resumed, Volumes: d.Volumes}
}

// Newer reports whether d is of a later incarnation or run than another observation.
func (d Directory) Newer(other Directory) bool {
	if d.Incarnation != other.Incarnation {
		return d.Incarnation > other.Incarnation
	}
	return d.latest().Number > other.latest().Number
}

// continues reports whether d is what has become of an earlier observation.
func (d Directory) continues(seen Directory) bool {
	if d.Incarnation != seen.Incarnation || d.ID != seen.ID {
		return d.Incarnation > seen.Incarnation
	}
	// The WAL only grows. That shows a rollback even if a crash loop has pushed the differing runs out of the list.
	last := seen.latest()
	shorter := d.hasRun(func(r Run) bool { return r.Number > last.Number && r.End < last.End })
	return !shorter && d.latest().Number >= last.Number && !seen.hasRun(func(s Run) bool {
		return d.hasRun(func(r Run) bool { return r.Number == s.Number && (r.ID != s.ID || r.End < s.End) })
	})
}

func (d Directory) hasRun(f func(Run) bool) bool {
	return slices.ContainsFunc(d.Kept, f) || slices.ContainsFunc(d.Runs, f)
}

// forked reports whether two observations cannot both be of a directory that has only moved forward.
func forked(a, b Directory) bool { return !a.continues(b) && !b.continues(a) }

// merge combines two observations of one member. If they contradict each other, it keeps own, and marks it as lost unless either
// has served since. Then they may belong to two histories, and only the member's own report can tell.
func merge(own, other Directory) Directory {
	newer := own
	switch {
	case other.continues(own):
		if newer = other; own.ID == other.ID {
			newer.Served = max(own.Served, other.Served)
		}
	case forked(own, other) && (own.servedSince(other) || other.servedSince(own)):
		return own
	}
	if own.Incarnation == other.Incarnation {
		newer.Lost = own.Lost || other.Lost || forked(own, other)
	}
	return newer
}
