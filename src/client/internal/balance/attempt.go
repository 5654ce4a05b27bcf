package balance

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"
)

// Attempt is the connection status of an endpoint that is not connected.
type Attempt struct {
	Endpoint Endpoint
	Since    time.Time // when it began
	Err      error     // the last failure; nil = still connecting
}

// Failed returns the attempts of all endpoints. It returns nil if an endpoint is connected or none has been tried.
func (e *Endpoints) Failed() []Attempt {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.failed
}

// setFailed stores the result for Failed and calls Outage if an outage starts or ends.
func (e *Endpoints) setFailed(list []Attempt) {
	e.mu.Lock()
	e.failed = list
	before := e.outage
	switch {
	case len(list) == 0:
		e.outage = false
	case !slices.ContainsFunc(list, func(a Attempt) bool { return a.Err == nil }):
		e.outage = true
	}
	now := e.outage
	e.mu.Unlock()
	if now != before && e.Outage != nil {
		e.Outage(now)
	}
}

// Reason says briefly why the endpoint is not connected. It omits the gRPC details in Err.
func (a Attempt) Reason() string {
	var dns *net.DNSError
	var dial *net.OpError
	var handshake *handshakeError
	var alert *net.OpError
	switch {
	case a.Err == nil:
		return fmt.Sprintf("no response for %s", time.Since(a.Since).Round(time.Millisecond))
	case errors.As(a.Err, &alert) && alert.Op == "remote error" && strings.Contains(alert.Err.Error(), "certificate"):
		// With TLS 1.3 this comes after the handshake.
		return "the server rejected the client certificate: " + alert.Err.Error()
	case errors.As(a.Err, &handshake):
		return a.handshakeReason(handshake.err)
	case errors.As(a.Err, &dns) && dns.IsNotFound:
		return "unknown host: " + dns.Error()
	case errors.As(a.Err, &dns):
		return "DNS lookup failed: " + dns.Error()
	case errors.As(a.Err, &dial) && dial.Op == "dial":
		return dialReason(dial, a.Endpoint.Address)
	}
	return a.prefaceReason(cmp.Or(errors.Unwrap(a.Err), a.Err))
}

// dialReason describes a dial error without repeating the endpoint's address.
func dialReason(err *net.OpError, address string) string {
	reason := err.Err.Error()
	var call *os.SyscallError
	if errors.As(err.Err, &call) {
		reason = call.Err.Error()
	}
	if err.Addr != nil && err.Addr.String() != address {
		reason = fmt.Sprintf("%s: %s", err.Addr, reason)
	}
	return reason
}

func (a Attempt) handshakeReason(err error) string {
	var record tls.RecordHeaderError
	switch {
	case errors.As(err, &record):
		return "the server does not use TLS" + a.suggestScheme("http://") + ": " + record.Msg
	case closedByPeer(err):
		return "the connection was closed during the TLS handshake" + a.suggestScheme("http://") + ": " + err.Error()
	case isTimeout(err):
		return "TLS handshake timed out"
	case strings.Contains(err.Error(), "missing selected ALPN property"), strings.Contains(err.Error(), "no application protocol"):
		return "not a gRPC server: it supports TLS but not HTTP/2"
	}
	return err.Error()
}

// prefaceReason describes a failure between the handshake and the first HTTP/2 frame.
func (a Attempt) prefaceReason(err error) string {
	switch {
	case isTimeout(err):
		return "the server accepts connections but does not respond (hung, or still starting)"
	case a.Endpoint.Security == TLS && closedByPeer(err):
		// With TLS 1.3, a member verifies the client certificate after the client has finished its handshake.
		return "the connection was closed after the TLS handshake (a client certificate may be missing): " + err.Error()
	case closedByPeer(err):
		return "the connection was closed immediately" + a.suggestScheme("https://") + ": " + err.Error()
	case strings.Contains(err.Error(), "frame"):
		return "not a gRPC server: " + err.Error()
	}
	return err.Error()
}

// suggestScheme suggests another scheme, except for unix sockets, which have no ports to mix up.
func (a Attempt) suggestScheme(scheme string) string {
	if a.Endpoint.Network == "unix" {
		return ""
	}
	return " (try " + scheme + ")"
}

// closedByPeer reports whether the other side closed the connection.
func closedByPeer(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
}

// isTimeout reports whether a connection attempt timed out.
func isTimeout(err error) bool {
	return errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, net.ErrClosed)
}
