package oneport

import (
	"container/list"
	"net"
	"sync"
	"time"

	"go.uber.org/zap"
)

// logEvictedEvery is the minimum interval between warnings about evicted connections.
const logEvictedEvery = 5 * time.Second

// Room is a bounded set of connections whose protocol is not yet known. When it is full, a new connection evicts the oldest one. A
// real client would have sent its first bytes long before.
type Room struct {
	max int
	log *zap.Logger

	mu       sync.Mutex // guards what follows; never held across I/O
	waiting  list.List  // of net.Conn, the oldest first
	closed   bool
	evicted  int       // evictions since the last warning
	warnedAt time.Time // time of the last warning
}

// newRoom makes a room for max connections.
func newRoom(max int, log *zap.Logger) *Room { return &Room{max: max, log: log} }

// Enter tracks conn until leave is called. If the room is closed, ok is false and the caller must close conn.
func (r *Room) Enter(conn net.Conn) (leave func(), ok bool) {
	r.mu.Lock()
	if r.closed {
		r.mu.Unlock()
		return nil, false
	}
	var oldest net.Conn
	if r.waiting.Len() >= r.max {
		oldest = r.waiting.Remove(r.waiting.Front()).(net.Conn)
		r.evicted++
	}
	place := r.waiting.PushBack(conn)
	evicted := 0
	if now := time.Now(); r.evicted > 0 && now.Sub(r.warnedAt) > logEvictedEvery {
		evicted, r.evicted, r.warnedAt = r.evicted, 0, now
	}
	r.mu.Unlock()
	if oldest != nil {
		_ = oldest.Close()
	}
	if evicted > 0 {
		r.log.Warn("too many pending connections; closed the oldest ones that had sent no data",
			zap.Int("count", evicted), zap.Int("limit", r.max))
	}
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.waiting.Remove(place) // a no-op if conn was evicted
	}, true
}

// Len is how many connections are in the room.
func (r *Room) Len() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.waiting.Len()
}

// Close closes all connections in the room and rejects new ones.
func (r *Room) Close() {
	r.mu.Lock()
	r.closed = true
	var open []net.Conn
	for e := r.waiting.Front(); e != nil; e = e.Next() {
		open = append(open, e.Value.(net.Conn))
	}
	r.mu.Unlock()
	for _, conn := range open {
		_ = conn.Close()
	}
}
