package clientcheck

import (
	"fmt"
	"time"

	"quoin.dev/quoin/robustness/internal/relay"
)

const (
	keepaliveRemedy = "Enable gRPC keepalives, or set a timeout and reconnect after it. TCP keepalives do not detect a hung member or proxy."
	// A dead connection is still in use if minTimeouts requests have timed out on it, the last one within inUseFor.
	minTimeouts = 5
	inUseFor    = 20 * time.Second
)

// silence describes a dead connection.
type silence struct {
	since time.Duration
	fault *Fault
	// timeouts counts the requests that the client has given up from firstAt to lastAt.
	timeouts        int
	last            operation
	firstAt, lastAt time.Duration
}

func (c *Checker) silenced(n *conn) {
	n.silence = &silence{since: c.now, fault: c.faultAt(c.now)}
	for _, k := range n.calls {
		for _, w := range k.allWatchers() {
			c.strand(w)
		}
	}
}

// abandoned handles a call that the client has closed.
func (c *Checker) abandoned(k *call) {
	if s := k.conn.silence; s != nil && k.method != relay.Watch {
		s.timeouts++
		s.last, s.lastAt = k.operation, c.now
		if s.timeouts == 1 {
			s.firstAt = c.now
		}
		if !k.stream() {
			c.recovered(k.key, fmt.Sprintf("a %s left a dead connection", k.operation), max(k.began, s.since), s.fault)
		}
	}
}

// deadConnections reports requests. Watches are reported by deadWatches, and renewals by the expiry of their lease.
func (c *Checker) deadConnections() (list []finding) {
	for _, n := range c.conns {
		s := n.silence
		if s == nil {
			continue
		}
		if s.timeouts > 0 && c.now-s.lastAt < inUseFor {
			f := finding{
				rule: deadConnection, key: s.last.key, since: s.firstAt, fault: s.fault, remedy: keepaliveRemedy,
				evidence: fmt.Sprintf("a connection to %s has been dead since %s, and is still in use. A %s was timeout number %d on it.",
					n.member, seconds(s.since), s.last, s.timeouts),
			}
			if s.timeouts < minTimeouts {
				f.doubt = "The client may replace it after further timeouts."
			}
			list = append(list, f)
		}
		for _, k := range n.calls {
			if !k.stream() && !k.hasDeadline {
				list = append(list, c.hungRequest(k))
			}
		}
	}
	return list
}

func (c *Checker) hungRequest(k *call) finding {
	since := max(k.began, k.conn.silence.since)
	f := finding{
		rule: deadConnection, key: k.key, since: since, fault: k.conn.silence.fault, remedy: keepaliveRemedy,
		evidence: fmt.Sprintf("a %s has waited on a dead connection to %s since %s.", k.operation, k.conn.member, seconds(since)),
	}
	if a := c.attempts[k.operation]; a != nil && a.succeeded > since {
		f.doubt = "The same request has since succeeded on another connection."
	}
	return f
}
