package nettest

import (
	"context"
	"errors"
	"net"
	"strings"

	"golang.org/x/net/dns/dnsmessage"
)

// This file provides a loopback DNS server for tests that serves only the records it is given.

// Zone holds a server's records: SRV records for names such as "_etcd-server._tcp.example.org", and IPv4 addresses for hosts.
// Names have no trailing dot.
type Zone struct {
	SRV  map[string][]net.SRV
	Host map[string]string
}

// DNSServer answers DNS queries over UDP.
type DNSServer struct {
	conn  net.PacketConn
	ended chan struct{}
	zone  Zone
}

// messageMaxBytes is the maximum size of a UDP query (RFC 1035, raised by EDNS0).
const messageMaxBytes = 4096

// ListenDNS starts a server on an address such as "127.0.0.1:0".
func ListenDNS(address string, zone Zone) (*DNSServer, error) {
	conn, err := net.ListenPacket("udp", address)
	if err != nil {
		return nil, err
	}
	s := &DNSServer{conn: conn, ended: make(chan struct{}), zone: zone}
	go s.serve()
	return s, nil
}

// Close stops the server.
func (s *DNSServer) Close() {
	_ = s.conn.Close()
	<-s.ended
}

// Resolver returns a resolver that queries only this server.
func (s *DNSServer) Resolver() *net.Resolver {
	return &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
		var d net.Dialer
		return d.DialContext(ctx, "udp", s.conn.LocalAddr().String())
	}}
}

func (s *DNSServer) serve() {
	defer close(s.ended)
	buffer := make([]byte, messageMaxBytes)
	for {
		n, from, err := s.conn.ReadFrom(buffer)
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			continue
		}
		if reply, err := s.answer(buffer[:n]); err == nil {
			_, _ = s.conn.WriteTo(reply, from)
		}
	}
}

// answer returns the response to a query. Unknown names get NXDOMAIN.
func (s *DNSServer) answer(question []byte) ([]byte, error) {
	var parser dnsmessage.Parser
	header, err := parser.Start(question)
	if err != nil {
		return nil, err
	}
	q, err := parser.Question()
	if err != nil {
		return nil, err
	}
	name := strings.ToLower(strings.TrimSuffix(q.Name.String(), "."))
	records, address := s.zone.SRV[name], net.ParseIP(s.zone.Host[name]).To4()
	reply := dnsmessage.Message{
		Header:    dnsmessage.Header{ID: header.ID, Response: true, Authoritative: true, RecursionDesired: header.RecursionDesired, RecursionAvailable: true},
		Questions: []dnsmessage.Question{q},
	}
	switch {
	case records == nil && address == nil:
		reply.RCode = dnsmessage.RCodeNameError
	case q.Type == dnsmessage.TypeA && address != nil:
		reply.Answers = append(reply.Answers, resource(q, &dnsmessage.AResource{A: [4]byte(address)}))
	case q.Type == dnsmessage.TypeSRV:
		for _, r := range records {
			target, err := dnsmessage.NewName(strings.TrimSuffix(r.Target, ".") + ".")
			if err != nil {
				return nil, err
			}
			reply.Answers = append(reply.Answers, resource(q, &dnsmessage.SRVResource{Priority: r.Priority, Weight: r.Weight, Port: r.Port, Target: target}))
		}
	}
	return reply.Pack()
}

func resource(q dnsmessage.Question, body dnsmessage.ResourceBody) dnsmessage.Resource {
	return dnsmessage.Resource{Header: dnsmessage.ResourceHeader{Name: q.Name, Type: q.Type, Class: q.Class, TTL: 1}, Body: body}
}
