package tcp

import (
	"cmp"
	"slices"
	"sync"
	"time"
)

// member is one address of the cluster and its health. pool.mu guards the fields after address.
type member struct {
	address
	failed   bool      // it could not be reached, did not respond, or its certificate was refused
	updated  time.Time // when failed was last updated
	verified time.Time // when its certificate was accepted; zero after it has failed
	checking bool
	open     int    // connections
	used     uint64 // turn in which it was picked last
}

// pool holds the members and picks one for each connection.
type pool struct {
	mu      sync.Mutex // guards the fields below and the members; never held across I/O
	members []*member
	turn    uint64
}

// replace sets a new list of addresses. Remaining members keep their state. Connections to removed members stay open.
func (p *pool) replace(found []address) (changed bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var now []*member
	for _, a := range found {
		same := func(m *member) bool { return m.address == a }
		if slices.ContainsFunc(now, same) {
			continue
		}
		if i := slices.IndexFunc(p.members, same); i >= 0 {
			now = append(now, p.members[i])
			continue
		}
		now, changed = append(now, &member{address: a}), true
	}
	changed = changed || len(now) != len(p.members)
	p.members = now
	return changed
}

// addresses returns the pool's addresses for an endpoint.
func (p *pool) addresses(e endpoint) (all []address) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, m := range p.members {
		if m.endpoint == e {
			all = append(all, m.address)
		}
	}
	return all
}

func (p *pool) names() (all []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, m := range p.members {
		all = append(all, m.addr.String())
	}
	return all
}

// pick returns the best member that is not in tried, and counts a connection to it until closed is called. It picks failed
// members as a last resort, which is better than refusing clients for the whole retry delay.
func (p *pool) pick(tried map[*member]bool) *member {
	p.mu.Lock()
	defer p.mu.Unlock()
	var best *member
	for _, m := range p.members {
		if !tried[m] && (best == nil || m.before(best)) {
			best = m
		}
	}
	if best == nil {
		return nil
	}
	p.turn++
	best.used = p.turn
	best.open++
	return best
}

// before reports whether m is preferred over other. The criteria, in order: healthy, lower priority value, fewer connections per
// weight, least recently picked.
func (m *member) before(other *member) bool {
	if m.failed != other.failed {
		return other.failed
	}
	return cmp.Or(cmp.Compare(m.priority, other.priority), cmp.Compare(m.load(), other.load()), cmp.Compare(m.used, other.used)) < 0
}

// load returns a member's connections per weight, counting one more connection. A member with weight 0 gets almost no
// connections, unless all members have weight 0.
func (m *member) load() float64 { return float64(m.open+1) / max(float64(m.weight), 0.01) }

func (p *pool) closed(m *member) {
	p.mu.Lock()
	defer p.mu.Unlock()
	m.open--
}

// isVerified reports whether the certificate of a member was accepted a short time ago, and the member has not failed since.
func (p *pool) isVerified(m *member, within time.Duration) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return time.Since(m.verified) < within
}

// recordResult records the result of a connection attempt, and reports whether the member's health changed. verified is when its
// certificate was accepted.
func (p *pool) recordResult(m *member, err error, verified time.Time) (changed bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	changed = m.failed != (err != nil)
	m.failed, m.verified, m.updated = err != nil, verified, time.Now()
	return changed
}

// hasOther reports whether the endpoint of a member has another address that works. Many hosts have an IPv6 address that nobody listens on.
func (p *pool) hasOther(m *member) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.ContainsFunc(p.members, func(other *member) bool { return other != m && other.endpoint == m.endpoint && !other.failed })
}

// hasUntried reports whether a healthy member is not in tried.
func (p *pool) hasUntried(tried map[*member]bool) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.ContainsFunc(p.members, func(m *member) bool { return !tried[m] && !m.failed })
}

// due returns the members that need a health check: new ones, and those that failed some time ago. They are not due again until
// checked is called.
//
// Healthy members are not checked, because a member with TLS logs a warning for each connection without a handshake. The next
// client connection detects a dead member and fails over.
func (p *pool) due(after time.Duration) (all []*member) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, m := range p.members {
		if !m.checking && (m.updated.IsZero() || m.failed && time.Since(m.updated) >= after) {
			m.checking = true
			all = append(all, m)
		}
	}
	return all
}

func (p *pool) checked(m *member) {
	p.mu.Lock()
	defer p.mu.Unlock()
	m.checking = false
}
