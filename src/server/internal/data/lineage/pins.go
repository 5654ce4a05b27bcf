package lineage

import (
	"slices"
)

// The lists of runs and of terms are bounded, but the evidence in them must outlast any number of restarts and elections. A fork
// shows just after the last state that two members had in common. So each peer pins the run and the term at which it was last
// heard, and a full list drops what is farthest from every pin and from its end.

// pins maps each known peer to a run number or a term. 0 pins the oldest one. Values are immutable.
type pins map[uint64]uint64

// over returns the pins of exactly the given peers.
func (p pins) over(peers map[uint64]Directory) pins {
	next := make(pins, len(peers))
	for id := range peers {
		next[id] = p[id]
	}
	return next
}

// thin shortens an ascending list to limit elements. It never drops the first spared ones.
func thin[T any](list []T, key func(T) uint64, p pins, spared, limit int) []T {
	for len(list) > limit {
		victim, farthest := spared, -1
		for i, pinned := 0, -len(list); i < len(list)-1; i++ {
			for _, pin := range p {
				if (i == 0 || key(list[i]) <= pin) && pin < key(list[i+1]) {
					pinned = i
				}
			}
			if distance := min(i-pinned, len(list)-1-i); i >= spared && distance >= farthest {
				victim, farthest = i, distance
			}
		}
		list = slices.Delete(list, victim, victim+1)
	}
	return list
}

// PinPeers gives every known peer its pins, and drops those of removed members.
func (s *State) PinPeers() {
	s.Directory.Pins, s.History.Pins = s.Directory.Pins.over(s.Peers), s.History.Pins.over(s.Peers)
}

// Pin moves the pins of a peer forward to its report, but never beyond a disagreement.
func (s *State) Pin(peer *State) {
	s.PinPeers()
	if _, known := s.Peers[peer.MemberID]; !known || !peer.History.Elected() {
		return
	}
	if seen := peer.Peers[s.MemberID]; seen.ID == s.Directory.ID && s.Directory.continues(seen) {
		s.Directory.Pins[peer.MemberID] = seen.latest().Number
	}
	term := peer.History.Committed().Term
	if i := firstConflict(s.History.Spans, peer.History.Spans); i >= 0 {
		term = s.History.Spans[i].Term
	} else if s.History.Holds(peer.History.end()) {
		term = peer.History.end().Term
	}
	s.History.Pins[peer.MemberID] = term
}
