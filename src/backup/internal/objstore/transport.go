package objstore

import (
	"context"
	"net"
	"net/http"
	"net/url"
	"time"
)

const (
	// attempts bounds how often a request is sent. Longer outages are the caller's to handle.
	attempts = 3
	// credentialTimeout bounds a request for temporary credentials. The libraries send these without a context.
	credentialTimeout = 10 * time.Second
)

// Tests change these.
var (
	dialer       = net.Dialer{Timeout: 7 * time.Second} // a resolver asks its second name server after 5 s
	stallTimeout = time.Minute
)

// newTransport returns a transport whose connections fail after stallTimeout without progress. It speaks only HTTP/1, where progress
// of a connection is progress of one request.
func newTransport() *http.Transport {
	timeout := stallTimeout
	return &http.Transport{
		Proxy: func(r *http.Request) (*url.URL, error) {
			if net.ParseIP(r.URL.Hostname()).IsLinkLocalUnicast() { // a proxy would reach its own metadata service
				return nil, nil
			}
			return http.ProxyFromEnvironment(r)
		},
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := dialer.DialContext(ctx, network, address)
			if err != nil {
				return nil, err
			}
			return deadlineConn{conn, timeout}, nil
		},
		TLSHandshakeTimeout: 10 * time.Second,
		IdleConnTimeout:     timeout / 2,
		MaxIdleConnsPerHost: 32,
		DisableCompression:  true,
	}
}

// deadlineConn extends both deadlines with each call, because the read of a response is pending throughout an upload. If setting
// the deadline fails, the connection is closed, which the call then reports.
type deadlineConn struct {
	net.Conn
	timeout time.Duration
}

func (c deadlineConn) Read(p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(c.timeout))
	return c.Conn.Read(p)
}

func (c deadlineConn) Write(p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(c.timeout))
	return c.Conn.Write(p)
}
