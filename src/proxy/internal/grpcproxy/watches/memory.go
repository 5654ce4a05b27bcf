package watches

import (
	"container/list"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"
)

// class decides how much of the memory a feed may fill.
type class int

const (
	live   class = iota // all of it
	behind              // three quarters, so that watchers that keep up do not wait for those that catch up
	classes
)

// memory is the account of all events. A batch counts once while a history or any unsent message holds it.
//
// As it fills, the server takes these steps, of which only the last affects what a client receives:
//
//  1. Above half, a stream gets its next message only once it has sent the last, so that a stalled one holds little.
//  2. Above half, histories keep only what readers are about to get.
//  3. When it is full, feeds wait before they read a response.
//  4. When it stays full, streams that have stalled are reset.
type memory struct {
	used     atomic.Int64
	max      atomic.Int64 // follows what the other calls of the proxy hold
	capacity atomic.Int64 // the highest max
	waiters  atomic.Int32 // in all queues

	overdraft chan struct{} // see intake.overdraw

	mu     sync.Mutex
	queues [classes]list.List // of *waiter
}

type waiter struct {
	bytes   int64
	granted chan struct{}
}

func (m *memory) setMax(bytes int64) {
	m.max.Store(bytes)
	m.capacity.Store(max(m.capacity.Load(), bytes))
	m.add(0)
}

func (m *memory) level(c class) int64 {
	most := m.max.Load()
	if c == behind {
		return most - most/4
	}
	return most
}

func (m *memory) short() bool { return m.used.Load() > m.max.Load()/2 }

func (m *memory) hold(b *batch) {
	if b.holders.Add(1) == 1 {
		m.add(int64(b.size()))
	}
}

func (m *memory) release(b *batch) {
	if b.holders.Add(-1) == 0 {
		m.add(-int64(b.size()))
	}
}

// add changes the charge regardless of the limit, and passes free memory to those that wait.
func (m *memory) add(bytes int64) {
	if m.used.Add(bytes); bytes > 0 || m.waiters.Load() == 0 {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for c := range classes {
		q := &m.queues[c]
		for q.Len() > 0 && m.charge(c, q.Front().Value.(*waiter).bytes) {
			close(q.Remove(q.Front()).(*waiter).granted)
			m.waiters.Add(-1)
		}
	}
}

// charge adds bytes if they fit, or if nothing else is held; mu is held.
func (m *memory) charge(c class, bytes int64) bool {
	if used := m.used.Load(); used > 0 && used+bytes > m.level(c) {
		return false
	}
	m.used.Add(bytes)
	return true
}

// tryTake charges bytes if that needs no wait.
func (m *memory) tryTake(c class, bytes int64) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.queues[c].Len() == 0 && m.charge(c, bytes)
}

// take charges bytes once it is the caller's turn. Its only error is the context's.
func (m *memory) take(ctx context.Context, c class, bytes int64) error {
	w := &waiter{bytes: bytes, granted: make(chan struct{})}
	m.mu.Lock()
	place := m.queues[c].PushBack(w)
	m.waiters.Add(1)
	m.mu.Unlock()
	m.add(0)
	select {
	case <-w.granted:
		return nil
	case <-ctx.Done():
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	select {
	case <-w.granted:
		return nil
	default:
		m.queues[c].Remove(place)
		m.waiters.Add(-1)
		return ctx.Err()
	}
}

const (
	// reclaimsPerStall is how often reclaim runs within timing.stall.
	reclaimsPerStall = 10
	// resetStalls is how many times timing.stall a client may read nothing while feeds wait for its memory.
	resetStalls = 5
)

// reclaim frees memory while it is short, until the server closes.
func (s *Server) reclaim() {
	ticker := time.NewTicker(s.timing.stall / reclaimsPerStall)
	defer ticker.Stop()
	for fullFor := 0; ; {
		select {
		case <-ticker.C:
		case <-s.ctx.Done():
			return
		}
		m := &s.memory
		m.setMax(s.Balance(m.used.Load(), s.feedsBytes.Load()))
		if m.short() {
			for _, f := range s.all() {
				f.trim()
			}
		}
		if fullFor++; m.waiters.Load() == 0 {
			fullFor = 0
		}
		if fullFor > 0 && fullFor%reclaimsPerStall == 0 {
			s.resetStalled()
		}
	}
}

// resetStalled ends the streams that hold events although their clients have stopped reading. Clients resume their watches.
func (s *Server) resetStalled() {
	count := 0
	for st := range s.streams.Range {
		if st := st.(*stream); st.overdue() {
			st.reset()
			count++
		}
	}
	if count > 0 {
		s.Logger.Warn("reset calls that held memory while their clients did not read or send", zap.Int("count", count))
	}
}
