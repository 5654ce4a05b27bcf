package proposal

import (
	"errors"
	"fmt"
	"sync/atomic"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/errs"
	"quoin.dev/server/internal/consensus/peer"
	"quoin.dev/storage/state/apply"
)

// Limits of the requests in flight on one member. Urgent requests may use urgentFactor times as much, so that they get through
// under overload. The clients' budget makes requests wait before they reach the limit in bytes.
const (
	maxInFlight      = 32_768
	maxInFlightBytes = 256 << 20
	urgentFactor     = 2
)

// Variants of errs.ErrTooManyRequests. They have the same text and differ only in their metric label.
var (
	errLag      = fmt.Errorf("%w", errs.ErrTooManyRequests) // too many entries are committed but not applied
	errInFlight = fmt.Errorf("%w", errs.ErrTooManyRequests)
	errQueue    = fmt.Errorf("%w", errs.ErrTooManyRequests) // too many proposals wait for a leader
)

// rejections maps admission errors to metric labels.
var rejections = map[error]string{
	errLag: "apply_lag", errInFlight: "in_flight", errQueue: "queue",
	ErrRequestTooLarge: "too_large", apply.ErrNoSpace: "no_space", errs.ErrDiffers: "corrupt",
}

func (p *Proposer) countRejected(err error) {
	for rejection, label := range rejections {
		if errors.Is(err, rejection) {
			p.Meter.Refused.Inc(label)
		}
	}
}

// urgent reports whether a request frees resources.
func urgent(r *pb.InternalRaftRequest) bool { return r.LeaseRevoke != nil }

// admission counts the requests in flight.
type admission struct {
	requests, bytes atomic.Int64
	maxBytes        int64 // replaces maxInFlightBytes if it is larger
}

// enter admits a request if the limits allow it. The caller must then call leave.
func (a *admission) enter(bytes int, urgent bool) bool {
	factor := int64(1)
	if urgent {
		factor = urgentFactor
	}
	requests, all := a.requests.Add(1), a.bytes.Add(int64(bytes))
	// The bytes are checked without this request, so that one of any size can pass. One that no peer could receive must not, whatever
	// the configuration says.
	if requests > factor*maxInFlight || all-int64(bytes) >= factor*max(a.maxBytes, maxInFlightBytes) || bytes > peer.MaxEntryBytes {
		a.leave(bytes)
		return false
	}
	return true
}

func (a *admission) leave(bytes int) {
	a.requests.Add(-1)
	a.bytes.Add(-int64(bytes))
}

// applyLags reports whether the applier is further behind than --max-apply-lag allows.
func (p *Proposer) applyLags(urgent bool) bool {
	limit := uint64(p.Config.Limits.MaxApplyLag)
	if urgent {
		limit *= urgentFactor
	}
	return p.Node.Commit() > p.Applied.Load()+limit
}

// pacedBytes is the size from which a write waits for the disk before it is proposed. In the apply loop, all other requests would wait
// with it.
const pacedBytes = 1 << 10
