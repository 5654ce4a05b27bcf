package embed

import (
	"sync/atomic"
	"time"
)

// etcd's Go client skips an endpoint whose handshake is pending, and waits if it has no other. So a starting member holds that handshake
// while it has evidence that other members serve. internal/request/redirect/README.md has the design.

// reconnectPause outlasts the 500 ms after which etcd's client reopens its keepalive stream, and the login before that.
const reconnectPause = time.Second

// dismissals remembers when a starting member last asked a client to reconnect. The zero value is ready to use.
type dismissals struct{ last atomic.Pointer[time.Time] }

func (d *dismissals) record() { d.last.Store(new(time.Now())) }

// Holds implements oneport.Holder. The connection may be another client's, so none waits longer than reconnectPause.
func (d *dismissals) Holds(waited time.Duration) bool {
	last := d.last.Load()
	return last != nil && max(waited, time.Since(*last)) < reconnectPause
}

// startHolder is the oneport.Holder of a running member.
type startHolder struct{ *Server }

// Holds implements oneport.Holder.
func (s startHolder) Holds(waited time.Duration) bool {
	if isClosed(s.Member.Ready()) && isClosed(s.Member.Compared()) || !s.Member.Redirects().Enabled() {
		return false
	}
	conditions, _ := s.Member.Health()
	leaderless, _ := s.Member.Leaderless()
	return catchesUp(conditions, leaderless) || s.dismissals.Holds(waited)
}

// catchesUp reports whether a start can be expected to end by itself. If not, operators need to reach the member with any client.
func catchesUp(conditions []error, leaderlessSince time.Time) bool {
	return len(conditions) == 0 && (leaderlessSince.IsZero() || time.Since(leaderlessSince) < readyTimeout)
}

func isClosed(event <-chan struct{}) bool {
	select {
	case <-event:
		return true
	default:
		return false
	}
}
