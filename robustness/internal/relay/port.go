package relay

import (
	"errors"
	"net"
	"strings"
	"time"
)

const (
	dialTimeout = 5 * time.Second
	// acceptBackoff follows a failed accept, such as one without a free file descriptor.
	acceptBackoff = 50 * time.Millisecond
)

// Port is the relay in front of one port of a member. It refuses connections unless it is open.
type Port struct {
	net                     *Network
	member, address, target string
	peer                    bool
	client                  int

	// The network's lock guards these.
	listener                                         net.Listener
	requests, writes, noSpace, invalidTokens, latest int
}

// ClientPort adds a closed relay from address to a member's client port. Its events carry the number client.
func (n *Network) ClientPort(client int, member, address, target string) *Port {
	return n.add(&Port{net: n, client: client, member: member, address: address, target: target})
}

// PeerPort adds a closed relay from address to a member's peer port.
func (n *Network) PeerPort(member, address, target string) *Port {
	return n.add(&Port{net: n, member: member, address: address, target: target, peer: true})
}

func (n *Network) add(p *Port) *Port {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.ports = append(n.ports, p)
	return p
}

// Open starts to accept connections, unless the port already does.
func (p *Port) Open() error {
	p.net.mu.Lock()
	defer p.net.mu.Unlock()
	if p.listener != nil {
		return nil
	}
	l, err := net.Listen("tcp", p.address)
	if err != nil {
		return err
	}
	p.listener = l
	go p.accept(l)
	return nil
}

// Refuse stops accepting connections. The existing ones stay open.
func (p *Port) Refuse() {
	p.net.mu.Lock()
	defer p.net.mu.Unlock()
	p.closeListener()
}

func (p *Port) closeListener() {
	if p.listener != nil {
		p.listener.Close()
		p.listener = nil
	}
}

func (p *Port) accept(l net.Listener) {
	for {
		switch client, err := l.Accept(); {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil:
			time.Sleep(acceptBackoff)
		default:
			go p.serve(client.(*net.TCPConn))
		}
	}
}

func (p *Port) serve(client *net.TCPConn) {
	server, err := net.DialTimeout("tcp", p.target, dialTimeout)
	if err != nil {
		rejected := &conn{net: p.net, port: p}
		rejected.locked(func() { rejected.emit(Event{Kind: Rejected}) })
		client.Close()
		return
	}
	c := &conn{net: p.net, port: p, client: client, server: server.(*net.TCPConn), calls: map[uint32]*call{}, leases: leaseSet{}}
	c.locked(func() {
		p.net.opened++
		c.id = p.net.opened
		p.net.conns[c] = true
		c.emit(Event{Kind: Opened})
	})
	c.run()
}

// countFailure counts the errors that show that a fault has reached a client. The caller holds the network's lock.
func (p *Port) countFailure(message string) {
	switch {
	case strings.Contains(message, "database space exceeded"):
		p.noSpace++
	case strings.Contains(message, "invalid auth token"):
		p.invalidTokens++
	}
}
