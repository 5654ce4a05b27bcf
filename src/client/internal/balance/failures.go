package balance

import (
	"sync/atomic"
	"time"

	"google.golang.org/grpc/balancer"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// A failing member is avoided for a second. The time doubles with each consecutive failure, up to half a minute.
const (
	minAvoid = time.Second
	maxAvoid = 30 * time.Second
)

// failureTracker tracks the failed requests of one member. It is safe for concurrent use. A connected member can keep failing
// requests if it has lost quorum, its disk is stalled, or the network drops its responses.
type failureTracker struct {
	now         func() time.Time
	consecutive atomic.Int32
	until       atomic.Int64 // unix nanoseconds; 0 = none
}

// shouldAvoid reports whether the member is to be avoided.
func (t *failureTracker) shouldAvoid() bool {
	until := t.until.Load()
	return until != 0 && t.now().UnixNano() < until
}

func (t *failureTracker) clear() {
	t.consecutive.Store(0)
	t.until.Store(0)
}

// done is called at the end of every request.
func (t *failureTracker) done(info balancer.DoneInfo) {
	switch status.Code(info.Err) {
	case codes.OK:
		if t.until.Load() != 0 {
			t.clear()
		}
	case codes.Unavailable:
		t.recordFailure()
	case codes.DeadlineExceeded:
		// A member that sent part of a response is alive. One that sent nothing before the deadline may not be.
		if !info.BytesReceived {
			t.recordFailure()
		}
	}
}

// recordFailure starts avoiding the member. It ignores failures while the member is already avoided, since they come from
// concurrent requests.
func (t *failureTracker) recordFailure() {
	if t.shouldAvoid() {
		return
	}
	avoid := min(minAvoid<<min(t.consecutive.Add(1)-1, 16), maxAvoid)
	t.until.Store(t.now().Add(avoid).UnixNano())
}
