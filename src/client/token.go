package client

import (
	"context"
	"maps"
	"strings"
	"sync"
	"sync/atomic"

	"google.golang.org/grpc/metadata"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/api/version"
	"quoin.dev/client/internal/balance"
)

// apiVersion is the major and minor API version. Members label their request counts with it.
var apiVersion = version.API[:strings.LastIndexByte(version.API, '.')]

// withoutToken is the metadata of an anonymous request. It is never changed.
var withoutToken = map[string]string{rpctypes.MetadataClientAPIVersionKey: apiVersion}

// rpcCredentials holds the metadata sent with every request: the API version and, with auth, a token. It implements
// credentials.PerRPCCredentials.
type rpcCredentials struct {
	current   atomic.Pointer[map[string]string]
	refreshMu sync.Mutex // held during a token refresh, so that concurrent failing calls share one refresh
}

func newRPCCredentials(token string) *rpcCredentials {
	a := &rpcCredentials{}
	a.set(token)
	return a
}

func (a *rpcCredentials) set(token string) {
	md := maps.Clone(withoutToken)
	if token != "" {
		md[rpctypes.TokenFieldNameGRPC] = token
	}
	a.current.Store(&md)
}

func (a *rpcCredentials) token() string { return (*a.current.Load())[rpctypes.TokenFieldNameGRPC] }

// GetRequestMetadata implements credentials.PerRPCCredentials. gRPC only reads the map, and it is never changed.
func (a *rpcCredentials) GetRequestMetadata(ctx context.Context, _ ...string) (map[string]string, error) {
	md := *a.current.Load()
	if len(md) > len(withoutToken) && balance.IsProbe(ctx) {
		return withoutToken, nil
	}
	return md, nil
}

// RequireTransportSecurity implements credentials.PerRPCCredentials. As in etcd, the token is also sent over connections without
// TLS. The caller decides whether that is acceptable by choosing the endpoints.
func (a *rpcCredentials) RequireTransportSecurity() bool { return false }

func (c *Client) hasPassword() bool { return c.Username != "" && c.Password != "" }

// obtainToken exchanges the password for a token. If auth is disabled, the client continues without one.
func (c *Client) obtainToken(ctx context.Context) error {
	resp, err := pb.NewAuthClient(c.conn).Authenticate(ctx, &pb.AuthenticateRequest{Name: c.Username, Password: c.Password})
	if rpctypes.Error(err) == rpctypes.ErrAuthNotEnabled {
		c.creds.set("")
		return nil
	}
	if err != nil {
		return err
	}
	c.creds.set(resp.Token)
	return nil
}

// refreshToken obtains a new token, unless another call has already replaced the rejected one.
func (c *Client) refreshToken(ctx context.Context, refused string) error {
	c.creds.refreshMu.Lock()
	defer c.creds.refreshMu.Unlock()
	if c.creds.token() != refused {
		return nil
	}
	return c.obtainToken(ctx)
}

// WithRequireLeader returns a context whose calls fail with rpctypes.ErrNoLeader instead of waiting when the member
// has no leader.
func WithRequireLeader(ctx context.Context) context.Context {
	return metadata.AppendToOutgoingContext(ctx, rpctypes.MetadataRequireLeaderKey, rpctypes.MetadataHasLeader)
}
