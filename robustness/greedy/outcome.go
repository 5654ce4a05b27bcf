package greedy

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// outcome is the result of one attempt by a greedy client.
type outcome int

const (
	finished outcome = iota
	refused
	overloaded
	dropped
	failed
	outcomes // the number of outcomes
)

// classify returns the outcome of a request whose response the client reads.
func classify(err error) outcome {
	switch s := status.Convert(err); {
	case err == nil:
		return finished
	case s.Code() != codes.ResourceExhausted, strings.Contains(s.Message(), "database space exceeded"):
		return failed
	case strings.Contains(s.Message(), "exceeds the memory limit"), strings.Contains(s.Message(), "larger than max"):
		return refused // by quoin's budget or by gRPC's message size limit
	}
	return overloaded
}

// Counts sums up the greedy clients of a run. Requests that the end of the run cancels are not counted.
type Counts struct {
	// Clients is the number of clients, and Served the number that received at least one complete response.
	Clients, Served int64
	// Finished requests received a complete response.
	Finished int64
	// Refused requests can never fit into the server's memory. Their clients stopped.
	Refused int64
	// Retried requests were rejected because of overload, and sent again after a backoff.
	Retried int64
	// Stalled is the number of unread streams whose window the server filled, and of leaked connections that it accepted.
	Stalled int64
	// Dropped is the number of unread streams and leaked connections that the server closed. Their clients opened new ones.
	Dropped int64
	// Failed requests had any other error. FirstError is the first of these.
	Failed     int64
	FirstError string
	// Bytes is the amount of response data.
	Bytes int64
}

// String lists the counts on one line.
func (c Counts) String() string {
	return fmt.Sprintf("%d clients received %.1f MB: %d requests finished, %d refused, %d retried, %d stalled, %d dropped, %d failed",
		c.Clients, float64(c.Bytes)/1e6, c.Finished, c.Refused, c.Retried, c.Stalled, c.Dropped, c.Failed)
}

// tally is Counts while the clients run.
type tally struct {
	outcomes                        [outcomes]atomic.Int64
	clients, served, stalled, bytes atomic.Int64
	firstError                      atomic.Pointer[string]
}

func (t *tally) add(o outcome, err error) {
	t.outcomes[o].Add(1)
	if o == failed {
		text := err.Error()
		t.firstError.CompareAndSwap(nil, &text)
	}
}

// Write counts and discards response data.
func (t *tally) Write(p []byte) (int, error) {
	t.bytes.Add(int64(len(p)))
	return len(p), nil
}

func (t *tally) counts() Counts {
	c := Counts{
		Clients: t.clients.Load(), Served: t.served.Load(), Stalled: t.stalled.Load(), Bytes: t.bytes.Load(),
		Finished: t.outcomes[finished].Load(), Refused: t.outcomes[refused].Load(), Retried: t.outcomes[overloaded].Load(),
		Dropped: t.outcomes[dropped].Load(), Failed: t.outcomes[failed].Load(),
	}
	if text := t.firstError.Load(); text != nil {
		c.FirstError = *text
	}
	return c
}

// backoff returns the delay after a number of earlier retries: about 50 ms at first, doubling to about 1.6 s.
func backoff(retries int) time.Duration {
	d := 50 * time.Millisecond << min(retries, 5)
	return d/2 + rand.N(d)
}
