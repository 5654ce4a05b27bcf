// Package readindex makes reads linearizable: it waits until this member has applied everything that was committed when the read
// arrived (raft thesis, section 6.4). Reads that arrive between two requests to the leader share the second one.
//
// A response is valid for every read that arrived before its request was sent. So it releases its own batch and the earlier ones, however
// late it is, and never a later one. No token is used twice (etcd#20418). A near leader gets one request at a time. A distant one gets
// several, so that a read waits for about one round trip instead of two.
package readindex

import (
	"context"
	"encoding/binary"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3"

	"quoin.dev/pkg/meter"
	"quoin.dev/server/errs"
	"quoin.dev/server/internal/base"
	"quoin.dev/server/internal/base/stats"
)

// responsesBuffered bounds the responses that wait for Run. Further ones are dropped, and their requests retried.
const responsesBuffered = 64

// Node is the part of raftnode.Node that a Barrier uses.
type Node interface {
	ReadIndex(token []byte)
	CommitAlone() (index uint64, ok bool)
}

// Deps are the dependencies of a Barrier.
type Deps struct {
	Node    Node
	NextID  func() uint64
	Applied *base.AppliedIndex
	Meter   *stats.Meter
	// LeaderChanged receives a value when the leader or the term has changed.
	LeaderChanged <-chan struct{}
}

// Waiter is the method of a Barrier that other components need.
type Waiter interface {
	Wait(context.Context) error
}

// Barrier holds reads back until they are linearizable.
type Barrier struct {
	Deps
	// Slowest is the longest wait for the leader's response.
	Slowest meter.Peak

	wake      chan struct{} // capacity 1: next has readers
	responses chan raft.ReadState
	stopped   chan struct{} // closed when Run has returned
	responded atomic.Uint64
	flight    flight // used only by Run

	mu   sync.Mutex // guards next
	next *batch
}

// batch is the reads that share one read index.
type batch struct {
	readers int           // guarded by Barrier.mu until the request is sent
	done    chan struct{} // closed when err is set
	ended   sync.Once
	err     error
}

// end releases the readers. Only the first call has an effect.
func (b *batch) end(err error) {
	b.ended.Do(func() {
		b.err = err
		close(b.done)
	})
}

// New returns a Barrier. The caller must start Run.
func New(d Deps) *Barrier {
	return &Barrier{
		Deps:      d,
		wake:      make(chan struct{}, 1),
		responses: make(chan raft.ReadState, responsesBuffered),
		stopped:   make(chan struct{}),
		next:      &batch{done: make(chan struct{})},
	}
}

// Wait returns when a read of the local state is linearizable. Errors: errs.ErrTimeout, errs.ErrStopped and that of ctx.
func (b *Barrier) Wait(ctx context.Context) error { return b.WaitUnless(ctx, nil) }

// WaitUnless is like Wait, but returns errs.ErrLeaderChanged if elected is closed first.
func (b *Barrier) WaitUnless(ctx context.Context, elected <-chan struct{}) error {
	if index, ok := b.Node.CommitAlone(); ok && b.Applied.Load() >= index {
		select {
		case <-b.stopped:
			return errs.ErrStopped
		default:
			return nil
		}
	}
	b.mu.Lock()
	reads := b.next
	reads.readers++
	b.mu.Unlock()
	select {
	case b.wake <- struct{}{}:
	default:
	}
	select {
	case <-reads.done:
		return reads.err
	case <-elected:
		return errs.ErrLeaderChanged
	case <-ctx.Done():
		return ctx.Err()
	case <-b.stopped:
		return errs.ErrStopped
	}
}

// Run serves batches until stop is closed. timeout bounds the wait for the leader, and then the wait for the applier.
func (b *Barrier) Run(stop <-chan struct{}, timeout time.Duration) {
	defer close(b.stopped)
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	for {
		wake := b.wake
		if !b.schedule(timer, timeout) {
			wake = nil
		}
		select {
		case <-stop:
			return
		case <-wake:
			if reads := b.closeBatch(); reads != nil {
				b.send(reads)
			}
		case response := <-b.responses:
			if i := b.flight.find(response.RequestCtx); i >= 0 {
				now := time.Now()
				b.flight.observe(b.flight.requests[i].sent, now)
				b.Slowest.Observe(now.Sub(b.flight.requests[0].sent))
				b.flight.remove(i+1, func(reads *batch) { b.await(reads, response.Index, timeout) })
			}
		case <-b.LeaderChanged:
			if len(b.flight.requests) > 0 { // etcd#21375
				b.flight.forgetTokens()
				b.send(b.closeBatch())
			}
		case <-timer.C:
			b.expireOrRetry(timeout)
		}
	}
}

// schedule sets timer to the next time that something is due, and reports whether a new batch may be sent now.
func (b *Barrier) schedule(timer *time.Timer, timeout time.Duration) (maySend bool) {
	requests := b.flight.requests
	if len(requests) == 0 {
		timer.Stop()
		return true
	}
	age, due := time.Since(requests[len(requests)-1].sent), b.flight.spacing()
	if maySend = age >= due; maySend {
		due = retryInterval
	}
	timer.Reset(min(due-age, timeout-time.Since(requests[0].sent)))
	return maySend
}

// expireOrRetry fails the oldest batch or sends another request, if either is due. A request must be in flight.
func (b *Barrier) expireOrRetry(timeout time.Duration) {
	switch requests := b.flight.requests; {
	case time.Since(requests[0].sent) >= timeout:
		b.Meter.FailedReads.Inc()
		b.flight.remove(1, func(reads *batch) { reads.end(errs.ErrTimeout) })
	case time.Since(requests[len(requests)-1].sent) >= retryInterval:
		b.Meter.SlowReadIndexes.Inc()
		b.send(b.closeBatch())
	}
}

// closeBatch returns the reads that have no request yet, or nil. Later reads join a new batch.
func (b *Barrier) closeBatch() *batch {
	b.mu.Lock()
	defer b.mu.Unlock()
	reads := b.next
	if reads.readers == 0 {
		return nil
	}
	b.next = &batch{done: make(chan struct{})}
	return reads
}

// send requests a read index for reads, which may be nil, and for all earlier batches.
func (b *Barrier) send(reads *batch) {
	select {
	case <-b.LeaderChanged: // this request already goes to the new leader
		b.flight.forgetTokens()
	default:
	}
	token := binary.BigEndian.AppendUint64(nil, b.NextID())
	b.flight.requests = append(b.flight.requests, request{token: token, sent: time.Now(), reads: reads})
	b.Node.ReadIndex(token)
}

// await ends a batch once index is applied. The timeout matters when the disk is stalled and nothing is applied.
func (b *Barrier) await(reads *batch, index uint64, timeout time.Duration) {
	if b.Applied.Load() >= index {
		reads.end(nil)
		return
	}
	late := time.AfterFunc(timeout, func() {
		b.Meter.FailedReads.Inc()
		reads.end(errs.ErrTimeout)
	})
	b.Applied.After(index, func() {
		late.Stop()
		reads.end(nil)
	})
}

// Responses counts the read indexes that leaders have sent.
func (b *Barrier) Responses() uint64 { return b.responded.Load() }

// Respond is called by the raft core with the response to a read index request. It does not block.
func (b *Barrier) Respond(a raft.ReadState) {
	b.responded.Add(1)
	select {
	case b.responses <- a:
	default:
	}
}
