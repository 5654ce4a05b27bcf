// Package usage finds the clients and keys that cause a member's load, in bounded memory and at a small cost per request.
//
// A request passes three stages. The sampler (sample.go) decides whether it is recorded, and with which weight. It is then added to
// one top-k sketch (sketch.go) for each Table. The sketches of five seconds form a slot, and a report merges the slots of its window.
// Slots that are older than a minute are merged into slots of a minute.
package usage

import (
	"slices"
	"sync"
	"time"
)

const (
	// MaxWindow is how far a report can look back.
	MaxWindow = 15 * time.Minute

	shortSlot = 5 * time.Second
	longSlot  = time.Minute
)

// A Table is one way to break the load down.
type Table int

// The tables, and the fields of Subject that identify their rows.
const (
	Clients    Table = iota // Client
	Prefixes                // Key
	Keys                    // Key
	Methods                 // Method
	Activities              // Client, Method and a prefix in Key
	tables
)

// Client identifies a client. It has no port, so that the connections of one host add up.
type Client struct{ Address, User, Certificate string }

// Subject identifies a row.
type Subject struct {
	Client      Client
	Method, Key string
}

// Request is a request, or a batch of stream messages.
type Request struct {
	Client Client
	Port   uint16
	Method string
	// Key and End are as in a range request. Key is empty if the request has none.
	Key, End []byte
	Cost     Cost
}

// Row is the cost of a subject. Port is that of its latest request.
type Row struct {
	Subject
	Port uint16
	Cost Cost
}

// Report holds the heaviest rows of each table.
type Report struct {
	// Window is the period that the costs cover.
	Window time.Duration
	Total  Cost
	Rows   [tables][]Row
}

// slot holds the requests of one period. Its times count from Tracker.started.
type slot struct {
	start, end time.Duration
	total      Cost
	rows       [tables][]Row
}

// Tracker records requests. It is safe for concurrent use.
type Tracker struct {
	sampler
	started time.Time

	mu       sync.Mutex // guards the fields below
	current  slot       // its rows are in sketches
	sketches [tables]sketch
	// short and long are the finished slots, oldest first. Every long slot ends before the short ones. Their rows never change.
	short, long []slot
}

// New returns an empty tracker. It needs no closing.
func New() *Tracker { return &Tracker{started: time.Now(), current: slot{end: shortSlot}} }

// Record adds a request with the weight that Sample returned for it.
func (t *Tracker) Record(r *Request, weight float64) {
	cost := r.Cost.times(weight)
	client := Client{truncate(r.Client.Address), truncate(r.Client.User), truncate(r.Client.Certificate)}
	key := string(truncate(r.Key))
	prefix := key[:prefixLength(truncate(r.Key), r.End)]

	t.mu.Lock()
	defer t.mu.Unlock()
	t.advance(time.Since(t.started))
	t.current.total.add(cost)
	t.sketches[Clients].add(Row{Subject{Client: client}, 0, cost})
	t.sketches[Methods].add(Row{Subject{Method: r.Method}, 0, cost})
	t.sketches[Activities].add(Row{Subject{client, r.Method, prefix}, r.Port, cost})
	if key != "" {
		t.sketches[Prefixes].add(Row{Subject{Key: prefix}, 0, cost})
	}
	if key != "" && len(r.End) == 0 {
		t.sketches[Keys].add(Row{Subject{Key: key}, 0, cost})
	}
}

// advance finishes the current slot if now is beyond it, and ages the finished ones.
func (t *Tracker) advance(now time.Duration) {
	if now < t.current.end {
		return
	}
	for i := range t.sketches {
		t.current.rows[i] = t.sketches[i].heaviest(keptPerMeasure)
		t.sketches[i].reset()
	}
	t.short = append(t.short, t.current)
	start := now.Truncate(shortSlot)
	t.current = slot{start: start, end: start + shortSlot}

	for len(t.short) > 0 && t.short[0].end <= now-longSlot {
		old := t.short[0]
		t.short = slices.Delete(t.short, 0, 1)
		if n := len(t.long); n > 0 && t.long[n-1].start.Truncate(longSlot) == old.start.Truncate(longSlot) {
			t.long[n-1] = merge(keptPerMeasure, t.long[n-1], old)
		} else {
			t.long = append(t.long, old)
		}
	}
	t.long = slices.DeleteFunc(t.long, func(s slot) bool { return s.end <= now-MaxWindow })
}

// merge sums consecutive slots, and keeps the heaviest limit rows by each measure.
func merge(limit int, slots ...slot) slot {
	sum := slot{start: slots[0].start, end: slots[len(slots)-1].end}
	for _, s := range slots {
		sum.total.add(s.total)
	}
	for table := range tables {
		all := sketch{unbounded: true}
		for _, s := range slots {
			for _, row := range s.rows[table] {
				all.add(row)
			}
		}
		sum.rows[table] = all.heaviest(limit)
	}
	return sum
}

// Report returns the heaviest limit rows by each of requests, bytes, time and memory. It extends the window to the start of a slot.
func (t *Tracker) Report(window time.Duration, limit int) Report {
	t.mu.Lock()
	now := time.Since(t.started)
	t.advance(now)
	current := t.current
	for i := range t.sketches {
		current.rows[i] = t.sketches[i].rows()
	}
	slots := slices.Concat(t.long, t.short, []slot{current})
	t.mu.Unlock()

	from := max(now-min(max(window, 0), MaxWindow), 0)
	sum := merge(limit, slices.DeleteFunc(slots, func(s slot) bool { return s.end <= from })...)
	return Report{Window: now - min(from, sum.start), Total: sum.total, Rows: sum.rows}
}
