package budget

import "time"

// softTarget makes large responses wait for each other in order to stay within GOMEMLIMIT. That is not worth waiting for a slow
// reader: if nothing is admitted for a whole sweep, the responses in progress no longer count.
type softTarget struct {
	maxBytes    int64 // Budget.max[LargeResponses], scaled down to GOMEMLIMIT
	exemptBytes int64
	fullSince   time.Time
}

// allows reports whether a response of the given size may join those in progress.
func (s *softTarget) allows(usedBytes, bytes int64) bool {
	if usedBytes < s.exemptBytes || !s.fullSince.IsZero() && time.Since(s.fullSince) >= sweepInterval {
		s.exemptBytes = usedBytes
	}
	if counted := usedBytes - s.exemptBytes; counted == 0 || counted+bytes <= s.maxBytes {
		s.fullSince = time.Time{}
		return true
	}
	if s.fullSince.IsZero() {
		s.fullSince = time.Now()
	}
	return false
}
