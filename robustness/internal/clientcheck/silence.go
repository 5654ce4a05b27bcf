package clientcheck

import (
	"fmt"
	"time"

	"quoin.dev/quoin/robustness/internal/relay"
)

// This file has the faults that a client can notice only by itself: a dead connection, and a member that is cut off.

const (
	// A dead connection is still in use if minTimeouts requests have timed out on it, the last one within inUseFor.
	minTimeouts, inUseFor = 5, 20 * time.Second
	// minIsolation allows for the time that a member takes to end the watches that require a leader.
	minIsolation = 8 * time.Second
)

// silence describes a dead connection.
type silence struct {
	since time.Duration
	fault *Fault
	// timeouts counts the calls that the client has given up. The latest was last, at lastAt.
	timeouts int
	last     operation
	lastAt   time.Duration
}

func (c *instance) silenced(n *conn) {
	n.silence = &silence{since: c.now, fault: c.faultAt(c.now)}
	for _, k := range n.calls {
		for _, w := range k.allWatchers() {
			c.interrupt(w, n.deadCause())
		}
		c.thwarted(n.deadCause(), k.pending...)
	}
}

// deadCause explains a call on a dead connection.
func (n *conn) deadCause() cause {
	return cause{what: "went silent on a dead connection to " + n.member, remedy: n.deadRemedy(), fault: n.silence.fault, root: deadRoot}
}

func (n *conn) deadRemedy() string {
	remedy := "Enable gRPC keepalives, or set a timeout and reconnect after it."
	if n.json {
		remedy = "Set a timeout on each request and watch, and reconnect after it."
	}
	return remedy + " TCP keepalives do not detect a hung member or proxy."
}

// abandoned handles a call that the client has closed.
func (c *instance) abandoned(k *call) {
	if s := k.conn.silence; s != nil && k.method != relay.Watch {
		s.timeouts++
		s.last, s.lastAt = k.operation, c.now
	}
}

// deadConnections reports the connections that still get requests, as in a pool, and the requests that wait on one without a deadline.
func (c *instance) deadConnections() (list []finding) {
	for _, n := range c.conns {
		s := n.silence
		if s == nil {
			continue
		}
		if s.timeouts >= minTimeouts && c.now-s.lastAt < inUseFor {
			list = append(list, finding{
				rule: deadConnection, key: s.last.key, since: s.since, fault: s.fault, root: deadRoot, remedy: n.deadRemedy(),
				evidence: fmt.Sprintf("a connection to %s has been dead since %s, and is still in use. A %s was timeout number %d on it.",
					n.member, seconds(s.since), s.last, s.timeouts),
			})
		}
		for _, k := range n.calls {
			if !k.stream() && !k.hasDeadline {
				list = append(list, c.hungRequest(k))
			}
		}
	}
	return list
}

// suspect reports whether a dead connection has had a recent timeout, but not yet enough for a finding.
func (s *silence) suspect(now time.Duration) bool {
	return s != nil && s.timeouts > 0 && s.timeouts < minTimeouts && now-s.lastAt < inUseFor
}

func (c *instance) hungRequest(k *call) finding {
	since := max(k.began, k.conn.silence.since)
	f := finding{
		rule: deadConnection, key: k.key, since: since, fault: k.conn.silence.fault, root: deadRoot, remedy: k.conn.deadRemedy(),
		evidence: fmt.Sprintf("a %s has waited on a dead connection to %s since %s.", k.operation, k.conn.member, seconds(since)),
	}
	if a := c.attempts[k.operation]; a != nil && a.succeeded > since {
		f.doubt = "The same request has since succeeded on another connection."
	}
	return f
}

// recordStaleWatches reports the watches that have sat out the isolation of their member.
func (c *instance) recordStaleWatches(f *Fault) {
	for _, n := range c.conns {
		if n.member != f.Isolated || c.now-f.began < minIsolation {
			continue
		}
		for _, k := range n.calls {
			for _, w := range k.watchers {
				if !w.created || w.live > 1 || w.sent > f.began || c.store.lastRead(w.keys).at > f.began+minIsolation/2 {
					continue
				}
				c.record(finding{
					rule: staleWatch, key: w.keys.String(), since: f.began, fault: f,
					evidence: fmt.Sprintf("the watch on %s stayed on %s for the %s in which that member was cut off, and could receive no change.",
						w.keys, n.member, seconds(c.now-f.began)),
					remedy: "Require a leader for the watch (WithRequireLeader, or the header hasleader: true), and watch on another member when it ends.",
				})
			}
		}
	}
}
