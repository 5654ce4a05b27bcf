package agent

import (
	"sync"

	"golang.org/x/sync/errgroup"
)

const parallelLookups = 16

// A leaseLookup finds the TTLs of the leases in an increment, which a watch does not show. It asks as soon as a lease appears, while
// that still exists.
type leaseLookup struct {
	session  *session
	requests errgroup.Group
	asked    map[int64]bool

	mu   sync.Mutex // guards ttls while requests run
	ttls map[int64]int64
}

func newLeaseLookup(s *session) *leaseLookup {
	l := &leaseLookup{session: s, asked: map[int64]bool{}, ttls: map[int64]int64{}}
	l.requests.SetLimit(parallelLookups)
	return l
}

// add looks up a lease; 0 means none. A failure must not hold up the rows, so it leaves the TTL unknown.
func (l *leaseLookup) add(id int64) {
	if id == 0 || l.asked[id] {
		return
	}
	l.asked[id] = true
	l.requests.Go(func() error {
		if ttl, err := l.session.member.leaseTTL(l.session.ctx, id); err == nil && ttl > 0 {
			l.mu.Lock()
			defer l.mu.Unlock()
			l.ttls[id] = ttl
		}
		return nil
	})
}

// finish returns the TTLs and starts over.
func (l *leaseLookup) finish() map[int64]int64 {
	_ = l.requests.Wait() // they return no errors
	ttls := l.ttls
	l.asked, l.ttls = map[int64]bool{}, map[int64]int64{}
	return ttls
}
