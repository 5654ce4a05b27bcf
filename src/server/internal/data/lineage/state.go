package lineage

import (
	"errors"
	"fmt"
	"maps"
)

// maxPeers bounds the members that a State remembers. Removed ones are dropped.
const maxPeers = 64

// State is what a member knows about its own data and about the directories of its peers. It is stored and sent to peers as JSON.
type State struct {
	MemberID  uint64    `json:"member"`
	ClusterID uint64    `json:"cluster"`
	Directory Directory `json:"directory"`
	History   History   `json:"history"`
	// Restored means that the log starts from a database that was restored into this directory.
	Restored bool `json:"restored,omitempty"`
	// Rejoining is set from the moment the member learns that it has forgotten something until it has caught up.
	Rejoining bool `json:"rejoining,omitempty"`
	// VotedUpTo is the term in which the member last rejoined. It may have voted in any term up to this one.
	VotedUpTo uint64               `json:"votedUpTo,omitempty"`
	Peers     map[uint64]Directory `json:"peers"`
	// Witnessed is a commit index that the member had reached before damage shortened its WAL.
	Witnessed uint64 `json:"witnessed,omitempty"`
	// Tracked means that this record is as old as the log, so etcd did not create the directory.
	Tracked bool `json:"tracked,omitempty"`
	// Conflict describes a leader of this cluster that has another history. The evidence cannot be recomputed after a restart.
	Conflict string `json:"conflict,omitempty"`
	// Split means that this leader has members that are unknown here, so that a quorum of the known ones proves nothing.
	Split bool `json:"split,omitempty"`
	Standing
}

// Validate checks a State that was read from a file or from the network.
func (s *State) Validate() error {
	if s.MemberID == 0 || len(s.Peers) > maxPeers || len(s.History.Spans) > MaxSpans {
		return errors.New("no member ID, or too many peers or terms")
	}
	var before Span
	for _, span := range s.History.Spans {
		if span.Term <= before.Term || span.First <= before.Last || span.Last < span.First {
			return fmt.Errorf("term %d is out of order", span.Term)
		}
		before = span
	}
	for id, d := range s.directories() {
		if len(d.Runs) == 0 || len(d.Runs) > MaxRuns || len(d.Kept) > MaxKept {
			return fmt.Errorf("member %x has %d recorded runs", id, len(d.Runs))
		}
	}
	return nil
}

// Clone returns a State that later changes of s do not affect.
func (s *State) Clone() State {
	c := *s
	c.History, c.Peers = s.History.Clone(), maps.Clone(s.Peers)
	return c
}

// directories returns all that s knows about directories, its own included.
func (s *State) directories() map[uint64]Directory {
	all := map[uint64]Directory{}
	maps.Copy(all, s.Peers)
	all[s.MemberID] = s.Directory
	return all
}

// Blank reports whether the member holds no data: it was not restored, and it has never received an entry from a leader.
func (s *State) Blank() bool { return !s.History.Elected() && !s.Restored }

// JustRestored reports whether the member holds restored data and has never received an entry from a leader.
func (s *State) JustRestored() bool { return !s.History.Elected() && s.Restored }

// Resuming reports whether the member votes again, but has yet to receive the log from which the cluster resumes.
func (s *State) Resuming() bool { return s.History.End().Before(s.Directory.Resumed.Floor) }

// Diverged returns why two members must not be in one cluster, or nil. The verdict is symmetric; the text is a's view. A blank
// member has no history that could differ.
func Diverged(a, b *State) error {
	if a.Blank() || b.Blank() {
		return nil
	}
	x, y := a.History, b.History
	switch _, otherLeader := compareLeaders(x.Spans, y.Spans); {
	case x.Origin.differs(y.Origin):
		return fmt.Errorf("the peer's history starts from %s, but this member's starts from %s", y.Origin, x.Origin)
	case conflict(x.upTo(x.Commit), y.upTo(y.Commit)):
		return errors.New("the peer and this member committed different entries at the same raft index")
	case otherLeader: // raft would take these entries for equal, committed or not
		return errors.New("the peer and this member have entries from different leaders of one raft term")
	case a.staysApart(b):
		return errors.New("this member's cluster was rolled back and has served since, but the peer has data from before the rollback")
	case b.staysApart(a):
		return errors.New("the peer's cluster was rolled back and has served since, but this member has data from before the rollback")
	}
	if err := wouldLose(a, b); err != nil {
		return fmt.Errorf("this member's data %w", err)
	}
	if err := wouldLose(b, a); err != nil {
		return fmt.Errorf("the peer's data %w", err)
	}
	return nil
}

// adopted reports whether the data was there before this record, and its origin is unknown.
func (s *State) adopted() bool { return !s.Tracked && s.History.Elected() && !s.History.Origin.known() }

// Unrelated reports whether a knows its history from the start, and nothing ties b's data to it. That is so if etcd wrote b.
func Unrelated(a, b *State) bool {
	_, known := a.Peers[b.MemberID]
	sameLeader, _ := compareLeaders(a.History.Spans, b.History.Spans)
	return !known && !a.Blank() && a.History.Origin.known() && b.adopted() && !sameLeader
}

// Accidental reports whether a member has left a witness's history by losing data, and not through a restore or a forced new cluster.
func Accidental(member, witness *State) bool {
	if seen := witness.Peers[member.MemberID]; seen.ID == member.Directory.ID {
		return !accepts(seen, member.Directory)
	}
	return member.Directory.Incarnation == 0 && member.History.Origin == Empty
}

// ErrRestoredAlone completes a sentence about the data of a member that was restored while its peers were not.
var ErrRestoredAlone = errors.New("was restored from a snapshot, but the other member's was not")

// wouldLose returns an error if a would lose data by following b, although their committed entries agree.
func wouldLose(a, b *State) error {
	if seen, known := b.Peers[a.MemberID]; known && !accepts(seen, a.Directory) {
		// A member that holds only the origin of b's history has nothing to lose, and rejoins like an emptied one.
		if a.JustRestored() && a.History.Origin != b.History.Origin {
			return ErrRestoredAlone
		}
		// A cluster that predates these records knows neither its origin nor its first terms, so a young history fits in before them.
		if seen.ID != a.Directory.ID && a.History.Origin.known() && !b.History.Origin.known() {
			return errors.New("comes from a new bootstrap or restore, but the other member's comes from an older cluster")
		}
	}
	if a.History.end().Term >= b.History.end().Term || b.History.Holds(a.History.end()) && !conflict(a.History.Spans, b.History.Spans) {
		return nil
	}
	// Raft drops entries that the leader lacks, because no quorum can have acknowledged them. That does not hold if a voter of that
	// leader had forgotten them. But a copy that has written nothing has not voted either.
	theirs := b.directories()
	behind := b.History.Follows(a.History) || a.Directory.unusedCopy(theirs[a.MemberID])
	for id, seen := range a.directories() {
		other, known := theirs[id]
		resumedWithout := other.Resumed.Incarnation > seen.Incarnation && other.Resumed.Floor.Before(a.History.End())
		final := other.Lost || id == b.MemberID // otherwise that copy may have voted since b saw it
		harmless := behind && (seen.unusedCopy(other) || final && other.unusedCopy(seen))
		if resumedWithout || known && id != a.MemberID && forked(seen, other) && !harmless {
			return fmt.Errorf("has entries that the other member lacks and that may have been acknowledged before member %x lost its data",
				id)
		}
	}
	return nil
}

// accepts reports whether a member that presents a directory has everything that was seen of it. Reports of one process may arrive
// out of order, so only that process itself can tell whether it is behind what was seen.
func accepts(seen, claim Directory) bool {
	if seen.Lost && seen.Incarnation == claim.Incarnation {
		return false
	}
	return claim.continues(seen) || claim.ID == seen.ID && claim.Process() == seen.Process()
}

// Outdates reports whether s knows of a later process than the one that made a report. Either the report was delayed, or its sender
// will find from the response that it has forgotten something.
func (s *State) Outdates(report *State) bool {
	seen, known := s.Peers[report.MemberID]
	return known && seen.continues(report.Directory) && seen.Process() != report.Directory.Process()
}

// Traces reports whether s knows enough of a running member's directory for a fork to show: a run that both share, and the first one
// after a rollback. If s has dropped that one, the member's report only looks outdated.
func (s *State) Traces(report *State) bool {
	seen := s.Peers[report.MemberID]
	shared := seen.hasRun(func(r Run) bool { return report.Directory.hasRun(func(o Run) bool { return o.ID == r.ID }) })
	return seen.ID == report.Directory.ID && shared && !s.Outdates(report)
}

// Forgot returns what a witness knows that a member has forgotten, or nil. served says whether the witness has seen that member
// publish its client URLs. current says that member is the live state, not a report that may be out of date.
func Forgot(member, witness *State, served, current bool) error {
	seen, known := witness.Peers[member.MemberID]
	claim := member.Directory
	switch {
	case known && (!accepts(seen, claim) || current && !claim.continues(seen)):
		if member.Blank() {
			return ErrEmptied
		}
		if member.JustRestored() {
			return errRestoredAgain
		}
		return ErrRolledBack
	case !member.Blank() || member.Rejoining:
		return nil
	case served && !known:
		return ErrEmptied
	case member.History.Origin.differs(witness.History.Origin) && !witness.Blank():
		return errNotRestored // its first entries match the cluster's, so raft would never send it the restored database
	}
	return nil
}

// What a member can have forgotten.
var (
	ErrEmptied     = errors.New("its data directory is empty, but it had data before")
	ErrRolledBack  = errors.New("its data directory was rolled back to an older copy")
	errNotRestored = errors.New("its data directory is empty, but the cluster was restored from a snapshot")
	// errRestoredAgain has the next step for an operator who meant to roll the cluster back.
	errRestoredAgain = errors.New("it was restored from the snapshot that the cluster began with (to return to that, stop all members first)")
)

// Change says how Learn changed a State. Larger values include the smaller ones.
type Change int

const (
	// Advanced means that members have at most written more.
	Advanced Change = iota
	// Restarted means that there is a new member or process. This must be durable before the witness acknowledges or votes again.
	Restarted
	// Replaced means that an incarnation is lost or superseded, so its votes no longer count.
	Replaced
)

// Learn adds what a peer knows. The caller has checked that it has neither diverged nor forgotten. member filters out the members
// that were removed.
//
// A member without a history of its own may be in contact with two, so it neither takes nor gives anything about third members.
// So may one that is behind; see Behind.
func (s *State) Learn(peer *State, member func(id uint64) bool) Change {
	maps.DeleteFunc(s.Peers, func(id uint64, _ Directory) bool { return !member(id) })
	if _, known := s.Peers[peer.MemberID]; !known && s.Blank() && peer.adopted() {
		return Advanced // it may be Unrelated to the history that this member will get
	}
	change := s.observe(peer.MemberID, peer.Directory)
	if s.Blank() || s.Rejoining || peer.Blank() || peer.Rejoining {
		return change
	}
	s.History.Learn(peer.History)
	if s.Behind(peer) {
		return change
	}
	for id, d := range peer.Peers {
		if id != s.MemberID && member(id) {
			change = max(change, s.observe(id, d))
		}
	}
	return change
}

// Behind reports whether a peer has a more up-to-date log. What that peer has seen of others belongs to its history, so s takes it
// over only with the log. Otherwise s could carry evidence to members that have diverged from the peer, but not from s.
func (s *State) Behind(peer *State) bool { return s.History.End().Before(peer.History.End()) }

// LearnLost records that a peer has found its own directory lost, if that is the one that s knows. Any other directory was never
// accepted here, and the known one may still come back.
func (s *State) LearnLost(peer *State) Change {
	if seen, known := s.Peers[peer.MemberID]; !known || seen.ID != peer.Directory.ID || seen.Process() != peer.Directory.Process() {
		return Advanced
	}
	return s.observe(peer.MemberID, peer.Directory)
}

func (s *State) observe(id uint64, d Directory) Change {
	before, known := s.Peers[id]
	if !known {
		if len(s.Peers) < maxPeers {
			s.Peers[id] = d
		}
		if d.Incarnation > 0 || d.Lost {
			return Replaced
		}
		return Restarted
	}
	now := merge(before, d)
	s.Peers[id] = now
	switch {
	case now.Incarnation != before.Incarnation || now.Lost != before.Lost:
		return Replaced
	case now.Process() != before.Process():
		return Restarted
	}
	return Advanced
}
