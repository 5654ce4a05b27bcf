// Package check generates write load on a cluster and measures how the cluster performs.
package check

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"quoin.dev/client"
	"quoin.dev/pkg/sleep"
)

// maxErrors limits how many distinct error messages are counted separately.
const maxErrors = 100

// Load describes a workload of puts. Each put writes a new key.
type Load struct {
	// Clients send the puts. Each client has at most one put in flight.
	Clients []*client.Client
	// Rate is the maximum number of puts started per second, evenly spaced. 0 means no limit.
	Rate int
	// The load ends after Count puts or after Duration. A zero value disables that limit.
	Count    int
	Duration time.Duration
	// Timeout applies to each put.
	Timeout time.Duration

	// Each key is Prefix followed by KeyBytes bytes.
	Prefix               string
	KeyBytes, ValueBytes int
}

// Outcome holds the statistics of a run.
type Outcome struct {
	Succeeded int64
	Elapsed   time.Duration
	Slowest   time.Duration
	// Stddev is the standard deviation of the latencies in seconds, or NaN if no put succeeded.
	Stddev float64
	// Errors counts failed puts by error message.
	Errors map[string]int
}

// Run sends puts until the load is complete or ctx is done, then waits for the puts in flight. It increments done
// for each finished put.
func (l *Load) Run(ctx context.Context, done *atomic.Int64) Outcome {
	if l.Duration > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, l.Duration)
		defer cancel()
	}
	begin := make(chan struct{})
	start := time.Now()
	r := recorder{errors: map[string]int{}}
	var workers sync.WaitGroup
	for _, c := range l.Clients {
		workers.Go(func() {
			for range begin {
				took, err := l.put(c)
				r.record(took, err)
				done.Add(1)
			}
		})
	}
	l.pace(ctx, start, begin)
	close(begin)
	workers.Wait()
	return r.outcome(time.Since(start))
}

// pace signals on begin each time that a put may start. It sends the n-th signal no earlier than n/Rate seconds after start.
func (l *Load) pace(ctx context.Context, start time.Time, begin chan<- struct{}) {
	for n := 0; l.Count == 0 || n < l.Count; n++ {
		if l.Rate > 0 {
			due := start.Add(time.Duration(n+1) * time.Second / time.Duration(l.Rate))
			_ = sleep.For(ctx, time.Until(due))
		}
		if ctx.Err() != nil {
			return
		}
		select {
		case begin <- struct{}{}:
		case <-ctx.Done():
			return
		}
	}
}

// put sends one put. The end of the load does not cancel it.
func (l *Load) put(c *client.Client) (took time.Duration, err error) {
	ctx, cancel := context.WithTimeout(c.Ctx(), l.Timeout)
	defer cancel()
	key := make([]byte, l.KeyBytes)
	var unique [8]byte
	_, _ = rand.Read(unique[:]) // never fails
	binary.PutUvarint(key, binary.LittleEndian.Uint64(unique[:]))
	start := time.Now()
	_, err = c.Put(ctx, l.Prefix+string(key), string(make([]byte, l.ValueBytes)))
	return time.Since(start), err
}

// recorder accumulates the statistics of the puts. The mutex guards all fields.
type recorder struct {
	mu      sync.Mutex
	count   int64
	sum     float64 // sum of the latencies in seconds
	squares float64 // sum of their squares
	slowest time.Duration
	errors  map[string]int
}

func (r *recorder) record(took time.Duration, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err != nil {
		text := err.Error()
		if _, known := r.errors[text]; !known && len(r.errors) >= maxErrors {
			text = "other errors"
		}
		r.errors[text]++
		return
	}
	r.count++
	r.sum += took.Seconds()
	r.squares += took.Seconds() * took.Seconds()
	r.slowest = max(r.slowest, took)
}

func (r *recorder) outcome(elapsed time.Duration) Outcome {
	n := float64(r.count)
	mean := r.sum / n
	return Outcome{
		Succeeded: r.count, Elapsed: elapsed, Slowest: r.slowest, Errors: r.errors,
		// Rounding errors can make the variance of equal latencies negative.
		Stddev: math.Sqrt(math.Max(r.squares/n-mean*mean, 0)),
	}
}
