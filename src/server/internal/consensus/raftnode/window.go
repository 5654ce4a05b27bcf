package raftnode

import "slices"

// smallProposalBytes is the size up to which a proposal is small.
const smallProposalBytes = 16 << 10

// windows is flow control for a node's own proposals. A leader cannot slow down the proposals that followers forward, because they
// share a stream with the acknowledgements that it needs to make progress. So each node limits what it has in the log at a time,
// and keeps the rest, whose clients have paid for the memory. Small proposals have their own window, so that they do not wait
// behind large ones.
type windows struct {
	limitBytes int64
	lifeTicks  int // after which a proposal is presumed lost
	ticks      int
	bySize     [2]window
}

// window lists proposals that raft has taken, the oldest first.
type window struct {
	taken []takenProposal
	bytes int64
}

type takenProposal struct {
	owner Owner
	bytes int64
	tick  int
}

// classOf returns the index of the window that limits p. ok is false if none does. Proposals for one term are the leader's own
// work, such as lease checkpoints, which must stay in order and must not wait for clients.
func classOf(p Proposal) (class int, ok bool) {
	if p.Owner == nil || p.Urgent || p.Term != 0 || p.forwarded() {
		return 0, false
	}
	if len(p.Data) > smallProposalBytes {
		return 1, true
	}
	return 0, true
}

// split separates the proposals that fit into their windows from those that must wait. Both keep their order; fit reuses pending.
func (w *windows) split(pending []Proposal) (fit, waiting []Proposal) {
	var wanted, used [len(w.bySize)]int64
	for _, p := range pending {
		if class, ok := classOf(p); ok {
			wanted[class] += int64(len(p.Data))
		}
	}
	for class := range w.bySize {
		used[class] = w.release(&w.bySize[class], wanted[class])
	}
	fit = pending[:0]
	for _, p := range pending {
		if class, ok := classOf(p); ok {
			before := used[class]
			if used[class] += int64(len(p.Data)); before > 0 && used[class] > w.limitBytes {
				waiting = append(waiting, p)
				continue
			}
		}
		fit = append(fit, p)
	}
	return fit, waiting
}

// release forgets finished proposals and returns the bytes of the others. They finish in order as a rule, so it looks past the first
// unfinished one only if wantedBytes do not fit.
func (w *windows) release(in *window, wantedBytes int64) int64 {
	finished := func(t takenProposal) bool {
		if !t.owner.Gone() && w.ticks-t.tick <= w.lifeTicks {
			return false
		}
		in.bytes -= t.bytes
		return true
	}
	n := 0
	for n < len(in.taken) && finished(in.taken[n]) {
		n++
	}
	if clear(in.taken[:n]); n == len(in.taken) {
		in.taken = in.taken[:0]
	} else {
		in.taken = in.taken[n:]
	}
	if wantedBytes > 0 && in.bytes+wantedBytes > w.limitBytes {
		in.taken = slices.DeleteFunc(in.taken, finished)
	}
	return in.bytes
}

// add counts a proposal that raft has taken.
func (w *windows) add(p Proposal) {
	if class, ok := classOf(p); ok {
		in := &w.bySize[class]
		in.taken = append(in.taken, takenProposal{p.Owner, int64(len(p.Data)), w.ticks})
		in.bytes += int64(len(p.Data))
	}
}

// reset empties the windows. A proposal that is retried must not wait for its own first attempt.
func (w *windows) reset() { clear(w.bySize[:]) }
