package redirect

import (
	"sync"
	"time"
)

const (
	// roundTime is a little less than the backoff of etcd's client. It is also how far the deadlines of one call's attempts may differ:
	// a client sends the time that is left, so each attempt adds its own network delay.
	roundTime = 20 * time.Millisecond
	// stayedSlack is that difference for a call that has stayed. Its next attempt may be its last, and must not end with a redirect.
	stayedSlack = 12 * roundTime

	// A call stays after fewReturns if its client's other calls return too, and after manyReturns in any case.
	fewReturns  = 6
	manyReturns = 13
	// strandedRatio is the number of returns for each new call that only a client without a choice reaches. With one healthy
	// endpoint of two, the expected number is 1.
	strandedRatio = 2

	// memory is the longest gap between two attempts of a call. Only its content identifies a unary call without a deadline, so
	// its first returns must come within shortMemory. That keeps a client that polls from looking like one that retries.
	memory      = time.Second
	shortMemory = 250 * time.Millisecond

	// maxCalls bounds the calls that are recorded within memory. Further ones stay.
	maxCalls = 1 << 15
)

// Call identifies the attempts of one request or stream.
type Call struct {
	Client   string    // its connection
	Digest   uint64    // of the method and the request
	Deadline time.Time // zero if there is none
	Stream   bool
}

// Tracker tells whether a client has another member to go to, by watching which redirected calls return. The zero value is ready to use.
type Tracker struct {
	mu sync.Mutex // guards the rest
	// Records move to older after memory, and are dropped after twice that, unless they are used.
	newer, older generation
	rotated      time.Time
}

type generation struct {
	calls   map[callKey]attempts
	clients map[string]client
}

type callKey struct {
	client string
	digest uint64
	slot   int64 // the deadline, in units of roundTime
}

// attempts counts the arrivals of a call. Concurrent calls that are alike share one.
type attempts struct {
	deadline    time.Time // of the first
	first, last time.Time
	roundBegan  time.Time
	initial     int // arrivals in the first round, which may all be different calls
	returns     int // later ones
	rounds      int // later rounds; many arrivals in one say nothing, since this process may have been paused
	stayed      bool
}

// client sums up the calls of one client.
type client struct {
	initial, returns int
	stayed           bool // a unary call that stayed has ended
}

// Stays records an attempt of a call that this member cannot serve. It reports whether the client seems to have nowhere else to go.
func (t *Tracker) Stays(now time.Time, call Call) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.makeRoom(now) {
		return true
	}
	key, a := t.find(now, call)
	if now.Sub(a.roundBegan) >= roundTime {
		a.rounds++
		a.roundBegan = now
	}
	a.last = now
	c, earlier := t.newer.clients[call.Client], t.older.clients[call.Client]
	if a.rounds == 0 {
		a.initial++
		c.initial++
	} else {
		a.returns++
		c.returns++
	}
	t.newer.calls[key], t.newer.clients[call.Client] = a, c

	returned := min(a.rounds, a.returns/a.initial)
	othersReturn := c.returns+earlier.returns >= strandedRatio*(c.initial+earlier.initial)
	switch {
	case returned >= fewReturns && othersReturn:
		return true
	case call.Stream: // a client's streams all look alike, and it does not limit their attempts
		return c.stayed || earlier.stayed
	}
	return returned >= manyReturns
}

// Ended records the end of a unary call that has stayed. If the client retries it, as it does with a read that timed out, it stays at once.
func (t *Tracker) Ended(now time.Time, call Call) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.makeRoom(now) {
		return
	}
	key, a := t.find(now, call)
	a.last, a.initial, a.returns, a.rounds = now, 1, fewReturns, fewReturns
	a.stayed = true
	c := t.newer.clients[call.Client]
	c.stayed = true
	t.newer.calls[key], t.newer.clients[call.Client] = a, c
}

// makeRoom drops old records, and reports whether there is capacity for another.
func (t *Tracker) makeRoom(now time.Time) bool {
	if age := now.Sub(t.rotated); age >= memory {
		t.older = t.newer
		if age >= 2*memory {
			t.older = generation{}
		}
		t.newer = generation{map[callKey]attempts{}, map[string]client{}}
		t.rotated = now
	}
	return len(t.newer.calls) < maxCalls
}

// find returns the record of a call, or a new one. Of two that fit it takes the older, so that all attempts count in the same.
func (t *Tracker) find(now time.Time, call Call) (key callKey, found attempts) {
	slot := call.Deadline.UnixMilli() / roundTime.Milliseconds()
	key, found = callKey{call.Client, call.Digest, slot}, attempts{deadline: call.Deadline, first: now, roundBegan: now}
	reach := int64(1)
	if t.newer.clients[call.Client].stayed || t.older.clients[call.Client].stayed {
		reach = int64(stayedSlack / roundTime)
	}
	for near := slot - reach; near <= slot+reach; near++ {
		k := callKey{call.Client, call.Digest, near}
		a, ok := t.newer.calls[k]
		if !ok {
			a, ok = t.older.calls[k]
		}
		if ok && a.continuedBy(now, call) && !a.first.After(found.first) {
			key, found = k, a
		}
	}
	return key, found
}

func (a attempts) continuedBy(now time.Time, call Call) bool {
	gap := memory
	if call.Deadline.IsZero() && !call.Stream && a.rounds < 2 {
		gap = shortMemory
	}
	slack := roundTime
	if a.stayed {
		slack = stayedSlack
	}
	return now.Sub(a.last) <= gap && call.Deadline.Sub(a.deadline).Abs() < slack
}
