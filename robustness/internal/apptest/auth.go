package apptest

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"

	"quoin.dev/quoin/robustness/internal/relay"
)

const (
	// labUser is separate from the application's, so that it keeps its tokens.
	labUser, rootUser, rootRole = "quoin-lab", "root", "root"

	errNoAuth = unmet(expiredToken + " needs authentication: add --auth")
)

var errOwnAuth = errors.New("the command has enabled authentication, which locks out the lab. Use --auth or --user instead")

// User is a name and a password.
type User struct{ Name, Password string }

// ParseUser parses NAME:PASSWORD. For "", it returns the user "app" with a random password.
func ParseUser(text string) (*User, error) {
	name, password, _ := strings.Cut(text, ":")
	switch {
	case text == "":
		return &User{"app", rand.Text()}, nil
	case name == "" || password == "":
		return nil, errors.New("--user takes NAME:PASSWORD")
	case name == labUser:
		return nil, errors.New("the lab itself is the user " + labUser + ": choose another --user")
	}
	return &User{name, password}, nil
}

// login is the lab's authentication with one member.
type login struct {
	password string // empty without authentication
	token    atomic.Pointer[string]
}

func withToken(ctx context.Context, token *string) context.Context {
	if token == nil {
		return ctx
	}
	return metadata.AppendToOutgoingContext(ctx, rpctypes.TokenFieldNameGRPC, *token)
}

func is(err, target error) bool { return errors.Is(rpctypes.Error(err), target) }

// unary sends the token, and replaces one that is missing or rejected.
func (l *login) unary(ctx context.Context, method string, request, reply any, conn *grpc.ClientConn,
	invoke grpc.UnaryInvoker, options ...grpc.CallOption,
) error {
	if _, own := metadata.FromOutgoingContext(ctx); own || l.password == "" || strings.HasSuffix(method, "/Authenticate") {
		return invoke(ctx, method, request, reply, conn, options...)
	}
	err := invoke(withToken(ctx, l.token.Load()), method, request, reply, conn, options...)
	if !is(err, rpctypes.ErrUserEmpty) && !is(err, rpctypes.ErrInvalidAuthToken) {
		return err
	}
	r, err := pb.NewAuthClient(conn).Authenticate(ctx, &pb.AuthenticateRequest{Name: labUser, Password: l.password})
	if err != nil {
		return err
	}
	l.token.Store(&r.Token)
	return invoke(withToken(ctx, &r.Token), method, request, reply, conn, options...)
}

// stream sends the token of the last unary call.
func (l *login) stream(ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string,
	open grpc.Streamer, options ...grpc.CallOption,
) (grpc.ClientStream, error) {
	return open(withToken(ctx, l.token.Load()), desc, conn, method, options...)
}

// enableAuth creates the users, each with the root role.
func (c *cluster) enableAuth(ctx context.Context) error {
	m := c.members[0]
	return retry(ctx, "enable authentication", func(ctx context.Context) error {
		if _, err := m.RoleAdd(ctx, &pb.AuthRoleAddRequest{Name: rootRole}); err != nil && !is(err, rpctypes.ErrRoleAlreadyExist) {
			return err
		}
		for _, u := range []User{*c.user, {labUser, m.login.password}, {rootUser, rand.Text()}} {
			_, err := m.UserAdd(ctx, &pb.AuthUserAddRequest{Name: u.Name, Password: u.Password})
			if err != nil && !is(err, rpctypes.ErrUserAlreadyExist) {
				return err
			}
			if _, err := m.UserGrantRole(ctx, &pb.AuthUserGrantRoleRequest{User: u.Name, Role: rootRole}); err != nil {
				return err
			}
		}
		_, err := m.AuthEnable(ctx, &pb.AuthEnableRequest{})
		return err
	})
}

// expireTokens sets the application's password again. Members then forget its tokens, as they do with one that has expired.
func (f *injection) expireTokens(ctx context.Context) error {
	if f.user == nil {
		return errNoAuth
	}
	before := f.net.Traffic(relay.All)
	f.begin(fmt.Sprintf("invalidating the tokens of the user %q", f.user.Name), func() string {
		now := f.net.Traffic(relay.All)
		if f.learns && now.InvalidTokens == before.InvalidTokens { // A service may log in before each request.
			return reached(count(now.Requests-before.Requests, "new request"))
		}
		return reached(count(now.InvalidTokens-before.InvalidTokens, "request"))
	})
	return retry(ctx, "invalidate the tokens", func(ctx context.Context) error {
		m := f.members[0]
		probe, err := m.Authenticate(ctx, &pb.AuthenticateRequest{Name: f.user.Name, Password: f.user.Password})
		if err != nil {
			return err
		}
		if _, err := m.UserChangePassword(ctx, &pb.AuthUserChangePasswordRequest{Name: f.user.Name, Password: f.user.Password}); err != nil {
			return err
		}
		for _, m := range f.members {
			if _, err := m.header(ctx); err != nil { // Now the member has applied the change.
				return err
			}
			if _, err := m.header(withToken(ctx, &probe.Token)); !is(err, rpctypes.ErrInvalidAuthToken) {
				return fmt.Errorf("a read from %s with an old token returned %v", m.Name, err)
			}
		}
		f.prove("old tokens fail with %q", rpctypes.ErrInvalidAuthToken)
		if f.learns && f.scheduled() && len(f.checker.Routine().Requests) == 0 { // An open stream never presents its token again.
			f.net.ResetClients()
		}
		return nil
	})
}
