package raftnode

import (
	"sync"

	"go.etcd.io/raft/v3/raftpb"
)

// batch is the work that has arrived since the core last emptied the inbox.
type batch struct {
	messages  []*raftpb.Message
	proposals []Proposal
	reads     [][]byte
	calls     []func(*core)
}

// inbox collects work for the core. Two batches swap places, so a busy node allocates neither channels nor slices.
type inbox struct {
	wake                               chan struct{} // capacity 1: a token means that the current batch is not empty
	maxForwardedBytes, maxPendingBytes int64

	mu             sync.Mutex // guards everything below; held for a few instructions only
	current        *batch
	spare          *batch
	pending        int // proposals that raft has not taken yet, held ones included
	pendingBytes   int
	forwardedBytes int64 // the part of pendingBytes that other members have sent
}

// add runs f on the current batch and wakes the core.
func (in *inbox) add(f func(*batch)) {
	in.mu.Lock()
	if in.current == nil {
		in.current = new(batch)
	}
	f(in.current)
	in.mu.Unlock()
	in.signal()
}

func (in *inbox) signal() {
	select {
	case in.wake <- struct{}{}:
	default:
	}
}

// addProposal does not wake the core. The caller must do so if p is the first proposal of its batch.
func (in *inbox) addProposal(p Proposal) (first bool, err error) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if !in.reserveLocked(p) {
		return false, ErrTooManyProposals
	}
	if in.current == nil {
		in.current = new(batch)
	}
	in.current.proposals = append(in.current.proposals, p)
	return len(in.current.proposals) == 1, nil
}

// reserve counts a proposal that the core is about to hold as pending. It returns false if that would exceed the limits.
func (in *inbox) reserve(p Proposal) bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.reserveLocked(p)
}

func (in *inbox) reserveLocked(p Proposal) bool {
	factor := 1
	if p.Urgent {
		factor = urgentFactor
	}
	// The bytes are checked without p, so that a proposal of any size can pass.
	if in.pending >= factor*maxPendingProposals || int64(in.pendingBytes/factor) >= max(in.maxPendingBytes, maxPendingProposalBytes) {
		return false
	}
	if p.forwarded() {
		if in.forwardedBytes >= in.maxForwardedBytes {
			return false
		}
		in.forwardedBytes += int64(len(p.Data))
	}
	in.pending++
	in.pendingBytes += len(p.Data)
	return true
}

func (in *inbox) addMessages(m ...*raftpb.Message) {
	in.add(func(b *batch) { b.messages = append(b.messages, m...) })
}

func (in *inbox) addRead(token []byte) {
	in.add(func(b *batch) { b.reads = append(b.reads, token) })
}

func (in *inbox) addCall(f func(*core)) {
	in.add(func(b *batch) { b.calls = append(b.calls, f) })
}

// take returns everything that arrived; the caller gives it back with release.
func (in *inbox) take() *batch {
	in.mu.Lock()
	defer in.mu.Unlock()
	b := in.current
	in.current = in.spare
	in.spare = nil
	if b == nil {
		b = new(batch)
	}
	return b
}

// release clears a handled batch and keeps it for reuse.
func (in *inbox) release(b *batch) {
	clear(b.messages)
	clear(b.proposals)
	clear(b.reads)
	clear(b.calls)
	*b = batch{messages: b.messages[:0], proposals: b.proposals[:0], reads: b.reads[:0], calls: b.calls[:0]}
	in.mu.Lock()
	in.spare = b
	in.mu.Unlock()
}

// unreserve subtracts proposals from the pending counts, after raft accepted them or they were dropped.
func (in *inbox) unreserve(proposals []Proposal) {
	bytes, forwardedBytes := 0, 0
	for _, p := range proposals {
		bytes += len(p.Data)
		if p.forwarded() {
			forwardedBytes += len(p.Data)
		}
	}
	in.mu.Lock()
	in.pending -= len(proposals)
	in.pendingBytes -= bytes
	in.forwardedBytes -= int64(forwardedBytes)
	in.mu.Unlock()
}
