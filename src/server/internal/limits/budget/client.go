package budget

import (
	"net"
	"slices"
	"sync/atomic"
)

// Client is the account of one connection.
type Client struct {
	b    *Budget
	conn net.Conn

	movedBytes  [directions]atomic.Int64 // since the last sweep
	freeCredits atomic.Int64             // see credit.go
	proxy       atomic.Bool

	// Budget.mu guards what follows.
	credits      int64
	spareStreams int64
	used         [Uses]int64
	holds        []*Hold
	listed       bool // in Budget.clients: there are holds or credits
	index        int
	closed       bool
}

// NewClient returns an account for conn, which costs nothing until it has calls. The budget closes conn if resetting a stalled call
// has no effect. conn is nil if the connection is not known.
func (b *Budget) NewClient(conn net.Conn) *Client { return &Client{b: b, conn: conn} }

// MarkProxy reports that the client may be a proxy; see Hold.Receive.
func (c *Client) MarkProxy() { c.proxy.Store(true) }

// Addr returns the address of the client.
func (c *Client) Addr() net.Addr {
	if c.conn == nil {
		return &net.TCPAddr{}
	}
	return c.conn.RemoteAddr()
}

// Close releases all holds. It is for a transport that drops its buffers with the connection, without reporting them as sent.
func (c *Client) Close() {
	c.b.mu.Lock()
	c.closed = true
	c.addCredits(-c.credits)
	holds := slices.Clone(c.holds)
	c.b.unlock()
	for _, h := range holds {
		h.Release()
	}
}

// The remaining methods require Budget.mu.

// takeSpareStream reports whether c may open a stream although the memory is full, and then counts it.
func (c *Client) takeSpareStream() bool {
	if c.spareStreams == spareStreams || c.b.spareStreams*kinds[Stream].bytes >= c.b.percent(assuredPercent) {
		return false
	}
	c.spareStreams++
	c.b.spareStreams++
	return true
}

func (c *Client) link(h *Hold) {
	h.index = len(c.holds)
	c.holds = append(c.holds, h)
	c.relist()
}

func (c *Client) unlink(h *Hold) {
	if h.spare {
		c.spareStreams--
		c.b.spareStreams--
	}
	c.holds[len(c.holds)-1].index = h.index
	c.holds = replaceWithLast(c.holds, h.index)
	c.relist()
}

// relist adds c to Budget.clients, or removes it.
func (c *Client) relist() {
	b, active := c.b, len(c.holds) > 0 || c.credits > 0
	switch {
	case active && !c.listed:
		c.index = len(b.clients)
		b.clients = append(b.clients, c)
	case !active && c.listed:
		b.clients[len(b.clients)-1].index = c.index
		b.clients = replaceWithLast(b.clients, c.index)
	}
	c.listed = active
}

// replaceWithLast removes element i in constant time.
func replaceWithLast[T any](list []*T, i int) []*T {
	last := len(list) - 1
	list[i] = list[last]
	list[last] = nil
	return list[:last]
}
