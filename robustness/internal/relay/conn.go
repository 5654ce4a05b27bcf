package relay

import (
	"bufio"
	"io"
	"net"
	"regexp"
	"sync"
)

const bufferBytes = 32 << 10

// conn is a relayed connection.
type conn struct {
	id             int
	net            *Network
	port           *Port
	client, server *net.TCPConn
	// stream is client, or the TLS connection over it.
	stream halfCloser

	// The network's lock guards these.
	calls   map[uint32]*call // by HTTP/2 stream, or by position in an HTTP/1 connection
	leases  leaseSet         // that the client has renewed or revoked here
	sender  string           // the ID of the peer that dialed, in hexadecimal
	lost    bool             // silent forever
	stalled bool             // by Rules.Stall
	pinged  bool             // the client has sent an HTTP/2 ping since it is lost
	counted bool             // in Network.affected
}

type halfCloser interface {
	net.Conn
	CloseWrite() error
}

func (c *conn) locked(f func()) {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	f()
}

// The caller of the next four methods holds the network's lock.

func (c *conn) watches() (n int) {
	for _, call := range c.calls {
		n += call.watches
	}
	return n
}

func (c *conn) affect() {
	if !c.counted {
		c.counted = true
		c.net.affected++
	}
}

func (c *conn) reset() {
	_ = c.client.SetLinger(0) // It fails only if the connection is closed.
	c.close()
}

func (c *conn) close() {
	c.client.Close()
	c.server.Close()
	delete(c.net.conns, c)
	c.emit(Event{Kind: Closed})
	c.net.changed.Broadcast()
}

// pass waits while the rules delay the connection, and reports whether its data is to be delivered. request means that the
// client has sent something, and so notices the delay.
func (c *conn) pass(request bool) bool {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	for c.net.conns[c] && c.blocked() {
		if request && !c.port.peer {
			c.affect()
		}
		if c.lost {
			break
		}
		c.net.changed.Wait()
	}
	return c.net.conns[c] && !c.lost
}

// passWatch waits while the rules delay watch requests.
func (c *conn) passWatch() {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	for c.net.conns[c] && c.net.rules.HoldWatches {
		c.net.changed.Wait()
	}
}

// run relays both directions. The end of a direction is subject to the rules, like its data.
func (c *conn) run() {
	defer c.locked(c.close)
	if !c.handshake() {
		return
	}
	var requests sync.WaitGroup
	requests.Go(func() {
		(&pipe{conn: c, from: c.stream, to: c.server, requests: true}).run()
		if c.pass(false) {
			_ = c.server.CloseWrite() // A failure also ends the other direction.
		} else {
			c.locked(c.close)
		}
	})
	(&pipe{conn: c, from: c.server, to: c.stream}).run()
	if !c.pass(false) {
		requests.Wait()
	} else if c.stream != c.client {
		c.locked(func() { c.emit(Event{Kind: Closed}) }) // before the client can close its side
		_ = c.stream.CloseWrite()                        // It sends TLS's closing alert, if the client is still there.
	}
}

// pipe is one direction of a connection. Its decoder pulls the data, and the pipe forwards what it has read only when the decoder needs
// more. So the decoder sees the end of each message before the receiver does.
type pipe struct {
	*conn
	from, to net.Conn
	requests bool // the direction is from the client to the server

	pending []byte
	// verbatim adds all input to pending. Otherwise the decoder does that, frame by frame.
	verbatim bool
	held     heldFrames
}

func (p *pipe) Read(b []byte) (int, error) {
	if err := p.flush(); err != nil {
		return 0, err
	}
	n, err := p.from.Read(b)
	if err != nil && p.requests { // If the relay has closed the connection, it has reported that first.
		p.locked(func() { p.emit(Event{Kind: Closed, ByClient: !p.pinged}) })
	}
	if p.verbatim {
		p.pending = append(p.pending, b[:n]...)
	}
	return n, err
}

func (p *pipe) flush() (err error) {
	if len(p.pending) > 0 && p.pass(p.requests) {
		_, err = p.to.Write(p.pending)
	}
	p.pending = p.pending[:0]
	return err
}

func (p *pipe) run() {
	in := bufio.NewReaderSize(p, bufferBytes)
	framed := !p.port.peer && p.isHTTP2(in)
	if framed {
		p.decodeHTTP2(in)
	}
	buffered, _ := in.Peek(in.Buffered())
	p.pending, p.verbatim = append(p.pending, buffered...), true
	switch {
	case p.port.peer && p.requests:
		p.findSender(in)
	case p.port.peer, framed:
	case p.requests:
		p.noticeTLS(in)
		p.decodeRequests(in)
	default:
		p.decodeResponses(in)
	}
	_, _ = io.Copy(io.Discard, in) // Reading forwards the rest, until either side closes.
}

var senderHeader = regexp.MustCompile(`(?i)^X-Server-From: 0*([0-9a-f]+)\r\n`)

// findSender reads until a peer names itself, as every raft request does.
func (p *pipe) findSender(in *bufio.Reader) {
	for {
		line, err := in.ReadSlice('\n')
		if m := senderHeader.FindSubmatch(line); m != nil {
			p.locked(func() { p.sender = string(m[1]) })
			return
		}
		if err != nil && err != bufio.ErrBufferFull {
			return
		}
	}
}
