package space

import (
	"cmp"
	"sync/atomic"
)

// turn lets members defragment one at a time, without a coordinator. A member that wants to draws a ticket above all that it sees,
// and waits for the lower ones, so none starves. Then it sets taken, asks its peers again, and starts only if none has set it too.
// Of two members that do so at once, at least one sees the other.
//
// A peer that does not respond is ignored, so that one that is down blocks nobody. Defragmentation is online: if members overlap
// during a partition, it only costs disk bandwidth.
type turn struct {
	ticket atomic.Uint64 // 0 while this member does not wait
	taken  atomic.Bool
}

// try takes the turn if it is this member's. The caller must call leave in the end, whatever try returns.
func (t *turn) try(id uint64, poll func() []peer) bool {
	peers := poll()
	if t.ticket.Load() == 0 {
		highest := uint64(0)
		for _, p := range peers {
			highest = max(highest, p.report.Ticket)
		}
		t.ticket.Store(highest + 1)
	}
	if !t.first(id, peers) {
		return false
	}
	t.taken.Store(true)
	if !t.first(id, poll()) {
		t.taken.Store(false)
		return false
	}
	return true
}

// first reports whether no peer defragments or has waited longer.
func (t *turn) first(id uint64, peers []peer) bool {
	for _, p := range peers {
		ahead := p.report.Ticket != 0 && cmp.Or(cmp.Compare(p.report.Ticket, t.ticket.Load()), cmp.Compare(p.id, id)) < 0
		if ahead || p.report.Defragmenting {
			return false
		}
	}
	return true
}

func (t *turn) leave() {
	t.taken.Store(false)
	t.ticket.Store(0)
}
