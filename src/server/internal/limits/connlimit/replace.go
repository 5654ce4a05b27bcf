package connlimit

import (
	"cmp"
	"net"
	"slices"
	"strings"
	"time"
)

const (
	// idleAfter is how long a connection must be silent to count as idle. It protects one that is between its handshake and its
	// first request. The result of Options.Busy is reused for as long.
	idleAfter = 250 * time.Millisecond
	// Each write lets a connection be silent for writeCredit longer, up to maxCredit. A client that has been working thus outlasts
	// leaked connections that were used more recently.
	writeCredit = 100 * time.Millisecond
	maxCredit   = 30 * time.Second
	// maxHosts and maxExamined, per host, bound the search for one connection to replace.
	maxHosts    = 8
	maxExamined = 256
	// A host loses a busy connection only if it has more than one part in greedyParts of all.
	greedyParts = 8
)

// All methods in this file require Limiter.mu.

// largestHosts returns the hosts with the most connections, the largest first.
func (l *Limiter) largestHosts() []*host {
	largest := make([]*host, 0, maxHosts+1)
	for _, h := range l.hosts {
		at, _ := slices.BinarySearchFunc(largest, h, func(a, b *host) int {
			return cmp.Or(b.conns.Len()-a.conns.Len(), strings.Compare(a.name, b.name))
		})
		largest = slices.Insert(largest, at, h)
		largest = largest[:min(len(largest), maxHosts)]
	}
	return largest
}

// replace finds a place for c, which was just added. It returns the connection to close, which may be c or nil.
func (l *Limiter) replace(c *conn, largest []*host) *conn {
	l.spare = append(l.spare, c)
	if idle := l.findIdle(largest, c.host); idle != nil {
		l.stats.ClosedIdle++
		return l.succeed(idle, c)
	}
	if len(l.spare) <= l.o.Spare {
		return nil
	}
	oldest := l.spare[0]
	if n := largest[0].conns.Len(); n > l.regular()/greedyParts && n > 2*oldest.host.conns.Len() {
		l.stats.ClosedBusy++
		return l.succeed(largest[0].leastRecentlyUsed(func(*conn) bool { return true }), oldest)
	}
	l.stats.Refused++
	return oldest
}

// succeed moves c from its spare place to the place of dropped, unless that is a spare one too. It returns dropped.
func (l *Limiter) succeed(dropped, c *conn) *conn {
	if !slices.Contains(l.spare, dropped) {
		l.spare = slices.DeleteFunc(l.spare, func(s *conn) bool { return s == c })
	}
	return dropped
}

// findIdle returns an idle connection of a host that has at least as many as own, or nil.
func (l *Limiter) findIdle(largest []*host, own *host) *conn {
	l.updateBusy()
	for _, h := range append(largest, own) {
		if h.conns.Len() < own.conns.Len() {
			continue
		}
		if c := h.leastRecentlyUsed(l.idle); c != nil {
			return c
		}
	}
	return nil
}

func (l *Limiter) updateBusy() {
	if l.busy != nil && l.now()-l.busyAt < idleAfter {
		return
	}
	l.busy, l.busyAt = map[net.Addr]bool{}, l.now()
	if l.o.Busy != nil {
		for _, addr := range l.o.Busy() {
			l.busy[addr] = true
		}
	}
}

// idle reports whether c had no request at busyAt, and has been silent since well before then. While spare places are left, a connection
// keeps its own, because a distant client is silent for longer during its handshake.
func (l *Limiter) idle(c *conn) bool {
	return time.Duration(c.usedAt.Load()) <= l.busyAt-idleAfter && !l.busy[c.remote] &&
		(len(l.spare) > l.o.Spare || !slices.Contains(l.spare, c))
}

// leastRecentlyUsed returns the eligible connection that has been silent longest, among the next maxExamined. The others move to the
// back, so that busy connections do not hide the idle ones behind them for good.
func (h *host) leastRecentlyUsed(eligible func(*conn) bool) (oldest *conn) {
	for range min(h.conns.Len(), maxExamined) {
		c := h.conns.Front().Value.(*conn)
		h.conns.MoveToBack(c.place)
		if eligible(c) && (oldest == nil || c.usedAt.Load() < oldest.usedAt.Load()) {
			oldest = c
		}
	}
	return oldest
}
