// Package readindex makes reads linearizable: it waits until this member has applied everything that was committed when the read
// arrived (raft thesis, section 6.4). Reads that arrive while a request to the leader is in flight share the next request.
package readindex

import (
	"context"
	"encoding/binary"
	"sync"
	"time"

	"go.etcd.io/raft/v3"

	"quoin.dev/server/internal/base/applied"
	"quoin.dev/server/internal/base/errs"
	"quoin.dev/server/internal/base/stats"
)

const (
	// retryInterval is how long a read index request may stay unanswered before it is sent again.
	retryInterval = 500 * time.Millisecond
	// responsesBuffered bounds the responses that wait for Run. Further ones are dropped, and their requests retried.
	responsesBuffered = 64
)

// Node is the part of raftnode.Node that a Barrier uses.
type Node interface {
	ReadIndex(token []byte)
	CommitAlone() (index uint64, ok bool)
}

// Deps are the dependencies of a Barrier.
type Deps struct {
	Node    Node
	NextID  func() uint64
	Applied *applied.Index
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
	wake      chan struct{} // capacity 1: next has readers
	responses chan raft.ReadState
	stopped   chan struct{} // closed when Run has returned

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
func (b *Barrier) Wait(ctx context.Context) error {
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
	case <-ctx.Done():
		return ctx.Err()
	case <-b.stopped:
		return errs.ErrStopped
	}
}

// Run serves batches until stop is closed. timeout bounds the wait for the leader, and then the wait for the applier.
func (b *Barrier) Run(stop <-chan struct{}, timeout time.Duration) {
	defer close(b.stopped)
	for {
		select {
		case <-stop:
			return
		case <-b.wake:
		}
		b.mu.Lock()
		reads := b.next
		if reads.readers == 0 {
			b.mu.Unlock()
			continue // the previous batch included these readers
		}
		b.next = &batch{done: make(chan struct{})}
		b.mu.Unlock()

		index, err := b.index(stop, timeout)
		if err != nil {
			b.Meter.FailedReads.Inc()
			reads.end(err)
			continue
		}
		b.await(reads, index, timeout)
	}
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

// index requests the read index until the leader responds. Each attempt has its own token and accepts only its own response.
// An earlier response may predate the read, for example after a pause or a leader change (etcd#20418, etcd#21375).
func (b *Barrier) index(stop <-chan struct{}, timeout time.Duration) (uint64, error) {
	drain(b.LeaderChanged)
	deadline := time.NewTimer(timeout)
	defer deadline.Stop()
	retry := time.NewTicker(retryInterval)
	defer retry.Stop()
	for {
		token := binary.BigEndian.AppendUint64(nil, b.NextID())
		b.Node.ReadIndex(token)
	attempt:
		for {
			select {
			case a := <-b.responses:
				if string(a.RequestCtx) == string(token) {
					return a.Index, nil
				}
			case <-retry.C:
				b.Meter.SlowReadIndexes.Inc()
				break attempt
			case <-b.LeaderChanged:
				break attempt
			case <-deadline.C:
				return 0, errs.ErrTimeout
			case <-stop:
				return 0, errs.ErrStopped
			}
		}
	}
}

// Respond is called by the raft core with the response to a read index request. It does not block.
func (b *Barrier) Respond(a raft.ReadState) {
	select {
	case b.responses <- a:
	default:
	}
}

func drain(c <-chan struct{}) {
	select {
	case <-c:
	default:
	}
}
