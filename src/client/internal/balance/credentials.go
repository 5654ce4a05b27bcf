package balance

import (
	"cmp"
	"context"
	"crypto/tls"
	"net"
	"slices"
	"time"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	"quoin.dev/api/rpctypes"
)

// Credentials uses TLS or plaintext for each connection, depending on its endpoint. One client can therefore mix both, for
// example during a migration.
type Credentials struct {
	credentials.TransportCredentials // provides the methods other than the handshake
	plain                            credentials.TransportCredentials
	settings                         func() *tls.Config
	endpoints                        *Endpoints
	timeout                          time.Duration
}

// NewCredentials returns credentials for connections to the endpoints. They call settings for each handshake with TLS. timeout bounds
// the wait for the server's first byte.
func NewCredentials(endpoints *Endpoints, settings func() *tls.Config, timeout time.Duration) Credentials {
	// Set no ServerName here: gRPC rejects one that differs from the authority given to grpc.WithAuthority.
	return Credentials{credentials.NewTLS(&tls.Config{MinVersion: tls.VersionTLS12}), insecure.NewCredentials(), settings, endpoints, timeout}
}

// ClientHandshake implements credentials.TransportCredentials. The member's certificate must match the first of these that is
// set: the config's ServerName, the authority from grpc.WithAuthority, the endpoint's host.
func (c Credentials) ClientHandshake(ctx context.Context, authority string, conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	e, _ := credentials.ClientHandshakeInfoFromContext(ctx).Attributes.Value(endpointKey{}).(Endpoint)
	_ = conn.SetReadDeadline(time.Now().Add(c.timeout)) // without it, the deadline of ctx applies
	conn = countReceived(ctx, &awaitedConn{Conn: conn})
	if e.Security != TLS {
		return c.plain.ClientHandshake(ctx, authority, conn)
	}
	settings := cmp.Or(c.settings(), &tls.Config{MinVersion: tls.VersionTLS12}).Clone()
	// A member that starts holds the handshakes of other gRPC clients. No server selects this protocol.
	settings.NextProtos = slices.Concat(settings.NextProtos, []string{"h2", rpctypes.UserAgent})
	name := settings.ServerName
	if name == "" && authority != e.Authority {
		name = authority
	}
	// gRPC's credentials overwrite the config's ServerName with the name passed here.
	secured, info, err := credentials.NewTLS(settings).ClientHandshake(ctx, cmp.Or(name, e.ServerName), conn)
	if err != nil {
		return nil, nil, &handshakeError{err}
	}
	return secured, info, nil
}

// Info implements credentials.TransportCredentials. gRPC takes the :scheme of requests from it, for all connections alike.
func (c Credentials) Info() credentials.ProtocolInfo {
	if c.endpoints.anyTLS() {
		return c.TransportCredentials.Info()
	}
	return c.plain.Info()
}

// Clone implements credentials.TransportCredentials.
func (c Credentials) Clone() credentials.TransportCredentials {
	return Credentials{c.TransportCredentials.Clone(), c.plain.Clone(), c.settings, c.endpoints, c.timeout}
}

// awaitedConn clears its read deadline once the server has responded.
type awaitedConn struct {
	net.Conn
	responded bool
}

func (c *awaitedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 && !c.responded {
		c.responded = true
		_ = c.SetReadDeadline(time.Time{})
	}
	return n, err
}

// handshakeError is the failure of a TLS handshake.
type handshakeError struct{ err error }

func (e *handshakeError) Error() string { return e.err.Error() }
func (e *handshakeError) Unwrap() error { return e.err }
