package oneport

import (
	"context"
	"crypto/tls"
	"errors"
	"net"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
)

// stateOf returns a connection's TLS state, or nil for plaintext.
func stateOf(conn net.Conn) *tls.ConnectionState {
	switch c := conn.(type) {
	case *tls.Conn:
		state := c.ConnectionState()
		return &state
	case interface{ tlsState() *tls.ConnectionState }:
		return c.tlsState()
	}
	return nil
}

// Credentials exposes the client certificate of a Port's connections to a gRPC server. Services see a credentials.TLSInfo, as if
// gRPC had done the handshake. The handshake is already complete, so one server can handle both TLS and plaintext connections.
func Credentials() credentials.TransportCredentials { return passthroughCredentials{} }

type passthroughCredentials struct{}

// ServerHandshake implements credentials.TransportCredentials.
func (passthroughCredentials) ServerHandshake(conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	if state := stateOf(conn); state != nil {
		secured := credentials.CommonAuthInfo{SecurityLevel: credentials.PrivacyAndIntegrity}
		return conn, credentials.TLSInfo{State: *state, CommonAuthInfo: secured}, nil
	}
	return insecure.NewCredentials().ServerHandshake(conn)
}

// ClientHandshake implements credentials.TransportCredentials; these are for servers.
func (passthroughCredentials) ClientHandshake(context.Context, string, net.Conn) (net.Conn, credentials.AuthInfo, error) {
	return nil, nil, errors.New("oneport: these credentials are for servers")
}

// Info implements credentials.TransportCredentials.
func (passthroughCredentials) Info() credentials.ProtocolInfo {
	return credentials.ProtocolInfo{SecurityProtocol: "tls"}
}

// Clone implements credentials.TransportCredentials.
func (c passthroughCredentials) Clone() credentials.TransportCredentials { return c }

// OverrideServerName implements credentials.TransportCredentials.
func (passthroughCredentials) OverrideServerName(string) error { return nil }
