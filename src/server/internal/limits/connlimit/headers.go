package connlimit

import (
	"errors"

	"quoin.dev/server/internal/limits/memlimit"
)

// A server buffers the headers of a request before any call can be charged for them. So a connection that has sent more than
// shortRequestBytes since its last response needs a reservation, until the next one or until its call is seen to have begun.
const shortRequestBytes = 8 << 10

// scannedPerReservation is how many connections releaseBusy examines for each reservation, on average, until the memory is full.
const scannedPerReservation = 16

var errNoMemory = errors.New("no memory for the request headers; raise the memory limit or --memory-budget-bytes")

// received counts bytes that were read. It closes the connection if there is no memory for them.
func (c *conn) received(bytes int64) error {
	if sum := c.unansweredBytes.Add(bytes); sum <= shortRequestBytes || sum-bytes > shortRequestBytes || c.reserve() {
		return nil
	}
	_ = c.Close()
	return errNoMemory
}

// reserve reports whether c may go on reading.
func (c *conn) reserve() bool {
	l := c.limiter
	l.mu.Lock()
	defer l.mu.Unlock()
	if c.place == nil || c.reserved.Load() || int64(l.stats.Open)*l.o.HeaderBytes <= l.o.Memory.Limit().Bytes/2 {
		return true // so few connections fit in any case
	}
	if l.newReservations*scannedPerReservation >= l.stats.Open || l.newReservations > 0 && l.o.Memory.FreeBytes(memlimit.Ceiling) < l.o.HeaderBytes {
		l.releaseBusy()
	}
	if l.o.Memory.Allows(l.o.HeaderBytes, memlimit.Ceiling) {
		l.newReservations++
		l.o.Memory.AddReserved(l.o.HeaderBytes)
		c.reserved.Store(true)
		return true
	}
	if l.updateBusy(); l.busy[c.remote] { // it is most likely sending a body, which its call is charged for
		return true
	}
	l.stats.Refused++
	return false
}

// releaseBusy ends the reservations of connections whose calls have begun, which may wait long for a commit. It requires mu.
func (l *Limiter) releaseBusy() {
	l.newReservations, l.busy = 0, nil
	l.updateBusy()
	for _, h := range l.hosts {
		for e := h.conns.Front(); e != nil; e = e.Next() {
			if c := e.Value.(*conn); l.busy[c.remote] && c.reserved.Swap(false) {
				l.o.Memory.AddReserved(-l.o.HeaderBytes)
			}
		}
	}
}

// unreserve ends the reservation, if there is one.
func (c *conn) unreserve() {
	if c.unansweredBytes.Store(0); c.reserved.Swap(false) {
		c.limiter.o.Memory.AddReserved(-c.limiter.o.HeaderBytes)
	}
}
