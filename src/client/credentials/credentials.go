package credentials

import (
	"context"
	"crypto/tls"
	"sync/atomic"

	"google.golang.org/grpc/credentials"

	"quoin.dev/api/rpctypes"
)

// NewTransportCredential returns TLS credentials for cfg. The member's certificate must match cfg.ServerName or, if that is
// empty, the connection's authority.
func NewTransportCredential(cfg *tls.Config) credentials.TransportCredentials {
	return credentials.NewTLS(cfg)
}

// PerRPCCredentialsBundle attaches a token to requests. The token can change while connections are in use.
type PerRPCCredentialsBundle interface {
	// UpdateAuthToken sets the token of all requests from now on; "" = none.
	UpdateAuthToken(token string)
	// PerRPCCredentials returns what grpc.WithPerRPCCredentials takes.
	PerRPCCredentials() credentials.PerRPCCredentials
}

// NewPerRPCCredentialBundle returns a bundle without a token.
func NewPerRPCCredentialBundle() PerRPCCredentialsBundle { return &token{} }

// token is both the bundle and its credentials.
type token struct {
	current atomic.Pointer[map[string]string]
}

func (t *token) UpdateAuthToken(text string) {
	var md map[string]string
	if text != "" {
		md = map[string]string{rpctypes.TokenFieldNameGRPC: text}
	}
	t.current.Store(&md)
}

func (t *token) PerRPCCredentials() credentials.PerRPCCredentials { return t }

// GetRequestMetadata implements credentials.PerRPCCredentials. gRPC only reads the map, and it is never changed.
func (t *token) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	if md := t.current.Load(); md != nil {
		return *md, nil
	}
	return nil, nil
}

// RequireTransportSecurity implements credentials.PerRPCCredentials. As with client.Client, the token also goes over connections
// without TLS.
func (t *token) RequireTransportSecurity() bool { return false }
