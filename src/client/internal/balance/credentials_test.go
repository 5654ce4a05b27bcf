package balance

import (
	"crypto/tls"
	"testing"

	"quoin.dev/client/internal/endpoint"
)

// gRPC makes the :scheme of requests out of the protocol; proxies refuse https on a connection without TLS.
func TestProtocolFollowsTheEndpoints(t *testing.T) {
	endpoints := NewEndpoints([]endpoint.Endpoint{{Security: endpoint.Plain}})
	c := NewCredentials(endpoints, func() *tls.Config { return nil }, 0).Clone()
	if got := c.Info().SecurityProtocol; got != "insecure" {
		t.Errorf("without TLS: %q", got)
	}
	endpoints.Set([]endpoint.Endpoint{{Security: endpoint.Plain}, {Security: endpoint.TLS}})
	if got := c.Info().SecurityProtocol; got != "tls" {
		t.Errorf("with TLS: %q", got)
	}
}
