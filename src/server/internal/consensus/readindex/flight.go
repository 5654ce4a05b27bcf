package readindex

import (
	"bytes"
	"slices"
	"time"
)

const (
	// retryInterval is how long the newest request may stay unanswered before another is sent. The earlier ones stay valid.
	retryInterval = 500 * time.Millisecond
	// distant is the round trip from which requests overlap. Below it, a larger batch saves more than an earlier request.
	distant = 4 * time.Millisecond
	// requestsPerRoundTrip spaces overlapping requests, because each may cost the leader a round of heartbeats.
	requestsPerRoundTrip = 8
	// maxInFlight is the number of unanswered requests at which only retries are sent.
	maxInFlight = 2 * requestsPerRoundTrip
	// samplePeriod is how long a round trip time is remembered at least.
	samplePeriod = time.Second
)

// request is a read index request without a response.
type request struct {
	token []byte // nil after a leader change
	sent  time.Time
	reads *batch // closed before the request was sent; nil for a retry without new reads
}

// flight is the unanswered requests, oldest first. The oldest always has reads.
type flight struct {
	requests []request
	// shortest holds the shortest round trips of the current and the previous period. Distance delays every response, load only some.
	shortest  [2]time.Duration
	periodEnd time.Time
}

// spacing returns how long after the newest request the next batch may be sent.
func (f *flight) spacing() time.Duration {
	roundTrip := min(f.shortest[0], f.shortest[1])
	if roundTrip < distant || len(f.requests) >= maxInFlight {
		return retryInterval
	}
	return min(roundTrip/requestsPerRoundTrip, retryInterval)
}

func (f *flight) observe(sent, now time.Time) {
	roundTrip := now.Sub(sent)
	if f.periodEnd.IsZero() {
		f.shortest[0] = roundTrip
	}
	if now.After(f.periodEnd) {
		f.shortest, f.periodEnd = [2]time.Duration{roundTrip, f.shortest[0]}, now.Add(samplePeriod)
	}
	f.shortest[0] = min(f.shortest[0], roundTrip)
}

// find returns the position of the request with this token, or -1.
func (f *flight) find(token []byte) int {
	return slices.IndexFunc(f.requests, func(r request) bool { return r.token != nil && bytes.Equal(r.token, token) })
}

// remove passes the batches of the oldest n requests to end, and drops those requests and their retries.
func (f *flight) remove(n int, end func(*batch)) {
	for _, r := range f.requests[:n] {
		if r.reads != nil {
			end(r.reads)
		}
	}
	for n < len(f.requests) && f.requests[n].reads == nil {
		n++
	}
	f.requests = slices.Delete(f.requests, 0, n)
}

// forgetTokens makes all batches wait for the response to a future request.
func (f *flight) forgetTokens() {
	for i := range f.requests {
		f.requests[i].token = nil
	}
}
