package ordering

import (
	"context"
	"errors"
	"sync"
	"time"

	"quoin.dev/client"
)

// ErrNoGreaterRev is returned for a read when no member that can be reached has the revision that was seen before.
var ErrNoGreaterRev = errors.New("etcdclient: no cluster members have a revision higher than the previously received revision")

const (
	// attemptsPerEndpoint is how many stale reads per endpoint trigger a query of all members' revisions. Usually the next member
	// has already caught up.
	attemptsPerEndpoint = 2
	// statusTimeout bounds that query.
	statusTimeout = 2 * time.Second
)

// NewOrderViolationSwitchEndpointClosure returns a callback that retries a read on the client's next endpoint. It fails with
// ErrNoGreaterRev if no member has the revision. Several KVs of one client may share it.
func NewOrderViolationSwitchEndpointClosure(c *client.Client) OrderViolationFunc {
	s := revisionSearch{endpoints: c.Endpoints, revision: func(endpoint string) int64 {
		ctx, cancel := context.WithTimeout(c.Ctx(), statusTimeout)
		defer cancel()
		status, err := c.Status(ctx, endpoint)
		if err != nil {
			return 0 // this member cannot serve the read either
		}
		return status.Header.GetRevision()
	}}
	return func(_ client.Op, _ client.OpResponse, prevRev int64) error { return s.checkRetry(prevRev) }
}

// revisionSearch counts the attempts to find a revision.
type revisionSearch struct {
	endpoints func() []string
	revision  func(endpoint string) int64

	mu       sync.Mutex // guards the fields below
	wanted   int64      // the highest revision that was missed
	attempts int        // number of reads that missed it
}

func (s *revisionSearch) checkRetry(wanted int64) error {
	endpoints := s.endpoints()
	if !s.exhausted(wanted, len(endpoints)) {
		return nil
	}
	found := make(chan bool, len(endpoints))
	for _, endpoint := range endpoints {
		go func() { found <- s.revision(endpoint) >= wanted }()
	}
	for range endpoints {
		if <-found {
			return nil
		}
	}
	return ErrNoGreaterRev
}

// exhausted counts a stale read and reports whether it is time to check that any member has the revision.
func (s *revisionSearch) exhausted(wanted int64, endpoints int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if wanted > s.wanted {
		s.wanted, s.attempts = wanted, 0
	}
	s.attempts++
	return s.attempts%(attemptsPerEndpoint*max(endpoints, 1)) == 0
}
