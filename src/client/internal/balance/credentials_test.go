package balance

import (
	"crypto/tls"
	"testing"
)

// gRPC makes the :scheme of requests out of the protocol; proxies refuse https on a connection without TLS.
func TestProtocolFollowsTheEndpoints(t *testing.T) {
	endpoints := NewEndpoints([]Endpoint{{Security: Plain}})
	c := NewCredentials(endpoints, func() *tls.Config { return nil }, 0).Clone()
	if got := c.Info().SecurityProtocol; got != "insecure" {
		t.Errorf("without TLS: %q", got)
	}
	endpoints.Set([]Endpoint{{Security: Plain}, {Security: TLS}})
	if got := c.Info().SecurityProtocol; got != "tls" {
		t.Errorf("with TLS: %q", got)
	}
}
