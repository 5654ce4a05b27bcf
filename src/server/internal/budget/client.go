package budget

import (
	"net"
	"slices"
)

// Client is the account of one connection.
type Client struct {
	b    *Budget
	conn net.Conn

	// Budget.mu guards what follows.
	used   [Uses]int64
	holds  []*Hold
	index  int // in Budget.clients, while there are holds
	closed bool
}

// NewClient returns an account for conn, which costs nothing until it has calls. The budget closes conn if resetting a stalled call
// has no effect. conn is nil if the connection is not known.
func (b *Budget) NewClient(conn net.Conn) *Client { return &Client{b: b, conn: conn} }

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
	holds := slices.Clone(c.holds)
	c.b.mu.Unlock()
	for _, h := range holds {
		h.Release()
	}
}

// link and unlink require Budget.mu.
func (c *Client) link(h *Hold) {
	if len(c.holds) == 0 {
		c.index = len(c.b.clients)
		c.b.clients = append(c.b.clients, c)
	}
	h.index = len(c.holds)
	c.holds = append(c.holds, h)
}

func (c *Client) unlink(h *Hold) {
	c.holds[len(c.holds)-1].index = h.index
	if c.holds = replaceWithLast(c.holds, h.index); len(c.holds) == 0 {
		c.b.clients[len(c.b.clients)-1].index = c.index
		c.b.clients = replaceWithLast(c.b.clients, c.index)
	}
}

// replaceWithLast removes element i in constant time.
func replaceWithLast[T any](list []*T, i int) []*T {
	last := len(list) - 1
	list[i] = list[last]
	list[last] = nil
	return list[:last]
}
