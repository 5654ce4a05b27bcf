package budget

// Most calls are unary, and fit into their free bytes. Taking Budget.mu for each would cost more than the rest of their accounting. So
// a client is charged for a number of such calls in advance, and they only take one of these credits and put it back. A call becomes
// a listed hold when it needs more. Each sweep takes back the credits that are not in use.
//
//	0 ≤ Client.freeCredits ≤ Client.credits, while the client is open

// takeCredit reports whether the client had a free credit.
func (c *Client) takeCredit() bool {
	for {
		free := c.freeCredits.Load()
		if free <= 0 {
			return false
		}
		if c.freeCredits.CompareAndSwap(free, free-1) {
			return true
		}
	}
}

// The remaining methods require Budget.mu.

// buyCredits adds credits and takes one of them. It does so only while memory is plentiful, because the calls cannot be reset.
func (c *Client) buyCredits() bool {
	b, more := c.b, c.credits/4+1
	bytes := more * kinds[Unary].bytes
	plentiful := b.used[SmallRequests]+bytes <= b.max[SmallRequests]/2 && b.floors[SmallRequests] <= b.percent(assuredPercent)/2
	if !plentiful || !b.allowsSmall(c, SmallRequests, bytes) {
		return false
	}
	c.addCredits(more)
	c.freeCredits.Add(more - 1)
	return true
}

func (c *Client) addCredits(n int64) {
	c.credits += n
	c.b.add(c, SmallRequests, n*kinds[Unary].bytes)
	c.relist()
}

// list turns a call on credit into a listed hold. It requires h.mu as well.
func (h *Hold) list() {
	if !h.onCredit {
		return
	}
	h.onCredit = false
	if c := h.client; c.closed {
		h.released = true
	} else {
		c.link(h)
		c.addCredits(-1)
		h.set(&h.call, SmallRequests, kinds[Unary].bytes)
	}
}

// lockBudget takes Budget.mu in order to change a charge. It requires h.mu. The hold may turn out to be released.
func (h *Hold) lockBudget() {
	h.client.b.mu.Lock()
	h.list()
}
