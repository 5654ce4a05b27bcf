package load

import (
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// Watch is a load of watchers beside the requests, which have to be puts.
type Watch struct {
	Watchers, Streams, Conns int
	// Shape says what they watch.
	Shape Shape
	// Start is the first revision of interest; 0 = what is put from now on.
	Start int64
	// Lockstep holds puts back until the events of almost all earlier ones have arrived at every watcher.
	Lockstep bool
	// Deletes, if it is not 0, ends the run when so many keys were deleted.
	Deletes int64
	// Beside: the result is about the puts, beside which the watchers are; otherwise it is about the events.
	Beside bool
}

// Shape is what a set of watchers watches.
type Shape string

// The shapes of watches.
const (
	OneKey    Shape = "one-key"    // all of them the first key
	OwnKey    Shape = "own-key"    // each a key of its own
	EveryKey  Shape = "all-keys"   // each the whole key space
	OtherKeys Shape = "other-keys" // each the whole second key space
)

// lockstepPuts is how many puts may be ahead of the events of the slowest one.
const lockstepPuts = 4

// createdTimeout bounds how long the watchers may take to be created.
const createdTimeout = time.Minute

// watchers is the state that the connections of all watchers share.
type watchers struct {
	run    *run
	spec   *Watch
	conns  []*watchConn
	events atomic.Int64 // that have arrived, over the whole run
	// deletes are those of them that delete, last is when the latest of these came, since the start of the run.
	deletes, last atomic.Int64
	puts          int64 // of the one client in lockstep
	over          chan struct{}
	group         sync.WaitGroup
}

func newWatchers(r *run) *watchers {
	return &watchers{run: r, spec: r.spec.Watch, over: make(chan struct{})}
}

// part is the half-open range of the i-th of n equal parts.
func part(total, n, i int) (from, to int) { return total * i / n, total * (i + 1) / n }

// interval returns what the w-th watcher watches.
func (ws *watchers) interval(w int) (key, end []byte, err error) {
	switch ws.spec.Shape {
	case EveryKey:
		return []byte(keyPrefix), prefixEnd(keyPrefix), nil
	case OtherKeys:
		return []byte(otherPrefix), prefixEnd(otherPrefix), nil
	case OneKey:
		w = 0
	case OwnKey:
	default:
		return nil, nil, fmt.Errorf("unknown shape of watches %q", ws.spec.Shape)
	}
	head, err := keyHead(keyPrefix, ws.run.spec.Request.KeyBytes)
	return []byte(withDigits(head, uint64(w))), nil, err
}

// start reads events until close.
func (ws *watchers) start() {
	for _, c := range ws.conns {
		ws.group.Go(c.listen)
	}
}

// close ends the connections and the reading.
func (ws *watchers) close() {
	close(ws.over)
	for _, c := range ws.conns {
		c.hangUp()
	}
	ws.group.Wait()
}

// turn waits until the next put in lockstep may go.
func (ws *watchers) turn() {
	ws.puts++
	for ws.events.Load() < (ws.puts-lockstepPuts)*int64(ws.spec.Watchers) && time.Since(ws.run.epoch) < ws.run.to && !ws.run.stopped.Load() {
		time.Sleep(20 * time.Microsecond)
	}
}

// count adds the events of one response, of which some are deletions.
func (ws *watchers) count(now time.Duration, events, deletes int) {
	ws.events.Add(int64(events))
	if deletes > 0 {
		ws.last.Store(int64(now))
		if n := ws.deletes.Add(int64(deletes)); ws.spec.Deletes > 0 && n >= ws.spec.Deletes {
			ws.run.stopped.Store(true)
		}
	}
}

// arrived measures how long an event was on its way. Its value begins with the time of the put.
func (t *tally) arrived(r *run, now time.Duration, value []byte) {
	if len(value) < digitsBytes || !r.measured(now) {
		return
	}
	sent, err := strconv.ParseInt(string(value[:digitsBytes]), 16, 64)
	if err != nil {
		return // from the fill before the run
	}
	t.ops++
	// Latencies beyond the histogram's range would have ended the run.
	_ = t.hist.RecordValue(int64(now) - sent)
}

// add puts what the watchers measured into a result.
func (ws *watchers) add(out *Result, all *hdrhistogram.Histogram) {
	out.Ops = 0
	all.Reset()
	for _, c := range ws.conns {
		out.Ops += c.ops
		all.Merge(c.hist)
	}
}

// failed is why the watchers ended before the run did.
func (ws *watchers) failed() error {
	for _, c := range ws.conns {
		if err := c.err; err != nil {
			return fmt.Errorf("watchers: %w", err)
		}
	}
	return nil
}
