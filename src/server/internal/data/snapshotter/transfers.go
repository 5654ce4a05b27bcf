package snapshotter

import (
	"math"
	"sync"
	"time"
)

// keepLogAfterSend is how long the log is kept after a transfer. The receiver needs the entries that follow the snapshot,
// or it would need another one.
const keepLogAfterSend = 30 * time.Second

// loadBytesPerSecond is how fast a receiver with a slow disk verifies and indexes a database. A transfer lasts until it has.
const loadBytesPerSecond = 8 << 20

// transfers tracks the entries that receivers of a database need. Each transfer holds the log only from its own start, so that a series of
// them does not keep all of it. The zero value is ready to use.
type transfers struct {
	mu    sync.Mutex
	holds map[uint64]hold // by the index after which entries are kept; at most one for each snapshot
}

// hold lasts while a database is being sent, and then until a deadline.
type hold struct {
	sending int
	until   time.Time
}

// begin records the start of a transfer that needs the entries after index.
func (t *transfers) begin(index uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.holds == nil {
		t.holds = map[uint64]hold{}
	}
	h := t.holds[index]
	h.sending++
	t.holds[index] = h
}

// end records the end of that transfer. Its entries stay until the given time.
func (t *transfers) end(index uint64, until time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	h := t.holds[index]
	h.sending--
	if until.After(h.until) {
		h.until = until
	}
	t.holds[index] = h
}

// keepFor returns how long the entries stay after a transfer. The receiver loads only a complete database.
func keepFor(readBytes, sizeBytes int64) time.Duration {
	if readBytes < sizeBytes {
		return keepLogAfterSend
	}
	return keepLogAfterSend + time.Duration(sizeBytes/loadBytesPerSecond)*time.Second
}

// oldest drops the expired holds, and returns the lowest index of the others, if there are any.
func (t *transfers) oldest(now time.Time) (index uint64, held bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	index = math.MaxUint64
	for i, h := range t.holds {
		if h.sending == 0 && now.After(h.until) {
			delete(t.holds, i)
		} else {
			index = min(index, i)
		}
	}
	return index, len(t.holds) > 0
}

// sending returns the number of databases that are being sent.
func (t *transfers) sending() (n int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, h := range t.holds {
		n += h.sending
	}
	return n
}
