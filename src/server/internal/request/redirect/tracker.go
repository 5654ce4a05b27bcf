package redirect

import (
	"sync"
	"time"
)

const (
	// roundTime is a little less than the backoff of etcd's client. Attempts within one round count once, since this process may have
	// been paused.
	roundTime = 20 * time.Millisecond
	// wideSlot is the rounding of a deadline that tolerates a distant or busy client. It is also rounded to roundTime, which decides sooner.
	wideSlot = 200 * time.Millisecond
	// maxRounds is how often a member redirects a call before it stays. With one bad member of three, one call in 20,000 returns
	// that often by chance, and far fewer from nearby. Five endpoints without a quorum take at most 91 of the client's 100 attempts.
	maxRounds = 9
	// memory is the longest gap between two attempts of a call. With longer gaps, 100 attempts outlast etcd's own timeout many times.
	memory = 4 * time.Second
	// renewalGap is a little more than the time after which etcd's client reopens its keepalive stream.
	renewalGap = 600 * time.Millisecond
	// maxRecords bounds the records that are made within memory, two for each call. Further calls stay.
	maxRecords = 1 << 16
)

// Call identifies the attempts of one request or stream.
type Call struct {
	Client   string    // its connection
	Digest   uint64    // of the method and the request
	Deadline time.Time // zero if there is none
	Renews   bool      // it is a keepalive stream
}

// key is a call whose deadline is rounded. A client sends the time that is left, so each attempt adds its own network delay. New calls
// with the same timeout get another key after one width, so attempts within the first count once.
type key struct {
	client string
	digest uint64
	slot   int64
	width  time.Duration
}

func (c Call) key(width time.Duration) key {
	return key{c.Client, c.Digest, c.Deadline.UnixMilli() / width.Milliseconds(), width}
}

// Tracker limits the redirects of a call, so that a client with nowhere else to go does not run out of attempts. The zero value is
// ready to use.
type Tracker struct {
	mu sync.Mutex // guards the rest
	// Records move to older after memory, and are dropped after twice that.
	newer, older map[key]attempts
	rotated      time.Time
}

type attempts struct {
	rounds int
	last   time.Time // when the last round began
}

// Attempt records an attempt of a call that this member cannot serve. It returns whether the call has been redirected often enough,
// or else how long its redirect should wait.
//
// A redirect uses up this member's turn at once. Regular calls can thus leave it next in the client's rotation whenever the keepalive
// stream reopens. So they wait while that stream is looking for a member, and the rotation moves as it does with etcd.
func (t *Tracker) Attempt(now time.Time, call Call) (stays bool, wait time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.makeRoom(now) {
		return true, 0
	}
	renewal := key{client: call.Client}
	switch rounds := max(t.count(now, call.key(roundTime)), t.count(now, call.key(wideSlot))); {
	case rounds > maxRounds:
		return true, 0
	case call.Renews:
		t.newer[renewal] = attempts{last: now}
	case rounds == 1:
		wait = max(0, t.find(renewal).last.Add(renewalGap).Sub(now))
	}
	return false, wait
}

// Ended records the end of a call that has stayed. If the client retries it, as it does with a read that timed out, it stays at once.
func (t *Tracker) Ended(now time.Time, call Call) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.makeRoom(now) {
		t.newer[call.key(wideSlot)] = attempts{maxRounds + 1, now}
	}
}

// makeRoom drops old records, and reports whether there is capacity for another.
func (t *Tracker) makeRoom(now time.Time) bool {
	if now.Sub(t.rotated) >= memory {
		t.newer, t.older, t.rotated = map[key]attempts{}, t.newer, now
	}
	return len(t.newer) < maxRecords
}

// count records an attempt, and returns the number of rounds.
func (t *Tracker) count(now time.Time, k key) int {
	a := t.find(k)
	switch gap := now.Sub(a.last); {
	case gap > memory:
		a = attempts{1, now}
	case gap >= k.width, gap >= roundTime && a.rounds > 1:
		a = attempts{a.rounds + 1, now}
	}
	t.newer[k] = a
	return a.rounds
}

func (t *Tracker) find(k key) attempts {
	if a, ok := t.newer[k]; ok {
		return a
	}
	return t.older[k]
}
