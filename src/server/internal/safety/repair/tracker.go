package repair

import (
	"maps"
	"slices"
	"sync"
	"time"

	"quoin.dev/pkg/damage"

	"quoin.dev/server/internal/data/aside"
)

// Phase is the step that a repair is at.
type Phase string

// The phases. A repair may return to Waiting from any of them.
const (
	Waiting     Phase = "waiting"     // for what Progress.WaitingFor says
	Downloading Phase = "downloading" // a database from Progress.Source
	Verifying   Phase = "verifying"   // the downloaded database
	Installing  Phase = "installing"  // the damaged files are being replaced
	Rejoining   Phase = "rejoining"   // the member runs without its WAL, and waits for a snapshot from the leader
)

// Progress describes the repair that is in progress.
type Progress struct {
	Kind damage.Kind
	// Finding says what is damaged.
	Finding string
	Since   time.Time
	Phase   Phase
	// Source is the peer URL that the database comes from. It and the byte counts are set from Downloading on.
	Source                string
	DoneBytes, TotalBytes int64
	// WaitingFor says what keeps the repair in the phase Waiting.
	WaitingFor string
}

// Status is a copy of what a Tracker knows. A kind that is missing from a map has the zero value.
type Status struct {
	// Found counts damage, and Repaired the repairs that finished.
	Found, Repaired map[damage.Kind]uint64
	// Scrubbed is when all files of a kind were last read from disk and found intact.
	Scrubbed map[damage.Kind]time.Time
	// Current is nil if no repair is in progress.
	Current *Progress
	// Unacknowledged lists the repairs of outvoted data that await an operator, including those of earlier processes.
	Unacknowledged []aside.Outvoted
	// KeepsOutvoted means that the member runs with data that a majority has outvoted.
	KeepsOutvoted bool
}

// Tracker records damage, repairs and scrubs. It outlives restarts of the member in one process. The zero value is ready to use, a
// nil Tracker records nothing, and all methods are safe for concurrent use.
type Tracker struct {
	mu     sync.Mutex // guards status
	status Status
}

// Found counts damage and begins a repair in the phase Waiting. Damage that stops a member is found again by the next start, so it is
// not counted while a repair of the same kind is in progress.
func (t *Tracker) Found(e *damage.Error) {
	t.change(func(s *Status) {
		if s.Current != nil && s.Current.Kind == e.Kind {
			s.Current.Finding = e.Finding()
			return
		}
		s.Found[e.Kind]++
		s.Current = &Progress{Kind: e.Kind, Finding: e.Finding(), Since: time.Now(), Phase: Waiting}
	})
}

// Rejoining records that the member runs without its WAL. An earlier process may have made the finding.
func (t *Tracker) Rejoining(finding string) {
	kind := aside.KindOf(finding, damage.WAL)
	t.change(func(s *Status) {
		if s.Current == nil || s.Current.Kind != kind {
			s.Current = &Progress{Kind: kind, Finding: finding, Since: time.Now()}
		}
		s.Current.Phase, s.Current.WaitingFor = Rejoining, ""
	})
}

// Update changes the progress of the current repair, if there is one. f must not block.
func (t *Tracker) Update(f func(*Progress)) {
	t.change(func(s *Status) {
		if s.Current != nil {
			f(s.Current)
		}
	})
}

// Repaired counts the current repair, if there is one, and ends it.
func (t *Tracker) Repaired() {
	t.change(func(s *Status) {
		if s.Current != nil {
			s.Repaired[s.Current.Kind]++
			s.Current = nil
		}
	})
}

// Scrubbed records that all files of a kind were just found intact.
func (t *Tracker) Scrubbed(kind damage.Kind) {
	t.change(func(s *Status) { s.Scrubbed[kind] = time.Now() })
}

// SetKeepsOutvoted sets Status.KeepsOutvoted.
func (t *Tracker) SetKeepsOutvoted(keeps bool) { t.change(func(s *Status) { s.KeepsOutvoted = keeps }) }

// ReadUnacknowledged updates Status.Unacknowledged from the disk, and returns the repairs that are new to it.
func (t *Tracker) ReadUnacknowledged(from *aside.Store) (added []aside.Outvoted) {
	list := from.Unacknowledged()
	t.change(func(s *Status) {
		added = slices.DeleteFunc(slices.Clone(list), func(o aside.Outvoted) bool { return slices.Contains(s.Unacknowledged, o) })
		s.Unacknowledged = list
	})
	return added
}

// Status returns a copy of the current state.
func (t *Tracker) Status() (out Status) {
	t.change(func(s *Status) {
		out = Status{Found: maps.Clone(s.Found), Repaired: maps.Clone(s.Repaired), Scrubbed: maps.Clone(s.Scrubbed)}
		out.Unacknowledged, out.KeepsOutvoted = slices.Clone(s.Unacknowledged), s.KeepsOutvoted
		if s.Current != nil {
			out.Current = new(*s.Current)
		}
	})
	return out
}

func (t *Tracker) change(f func(*Status)) {
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.status.Found == nil {
		t.status = Status{Found: map[damage.Kind]uint64{}, Repaired: map[damage.Kind]uint64{}, Scrubbed: map[damage.Kind]time.Time{}}
	}
	f(&t.status)
}
