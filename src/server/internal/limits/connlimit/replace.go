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

// replace finds a place for c, a new connection from own. It returns the connection to close, which may be c or nil. own is nil for a
// host without connections.
func (l *Limiter) replace(c *conn, largest []*host, own *host) *conn {
	dropped := l.dispensable(largest, own)
	if dropped == nil || slices.Contains(l.spare, dropped) {
		l.spare = append(l.spare, c)
	}
	if dropped == nil && len(l.spare) > l.o.Spare {
		l.stats.Refused++
		return l.spare[0]
	}
	return dropped
}

// dispensable returns the connection that must give way to a new one from own, or nil.
func (l *Limiter) dispensable(largest []*host, own *host) *conn {
	l.updateBusy()
	has := 0
	if own != nil {
		has = own.conns.Len()
	}
	for _, h := range append(largest, own) {
		if h == nil || h != own && h.conns.Len() <= has {
			continue
		}
		if c := h.leastRecentlyUsed(l.idle); c != nil {
			l.stats.ClosedIdle++
			return c
		}
	}
	if n := largest[0].conns.Len(); n > l.stats.Open/greedyParts && n > 2*(has+1) {
		l.stats.ClosedBusy++
		return largest[0].leastRecentlyUsed(func(*conn) bool { return true })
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

// idle reports whether c had no request at busyAt, and has been silent since well before then.
func (l *Limiter) idle(c *conn) bool {
	return time.Duration(c.usedAt.Load()) <= l.busyAt-idleAfter && !l.busy[c.remote]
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
