package access

import (
	"bytes"
	"context"
	"errors"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/internal/request/proposal"
	"quoin.dev/storage/state/auth"
)

// maxLogins bounds the attempts of one login while the password keeps changing.
const maxLogins = 5

// Authenticate checks a password and returns a new token. Errors: auth.ErrAuthNotEnabled, auth.ErrAuthFailed,
// auth.ErrNoPasswordUser.
func (g *Guard) Authenticate(ctx context.Context, name, password string) (token string, err error) {
	for range maxLogins {
		if err := g.Reads.Wait(ctx); err != nil {
			return "", err
		}
		hash, err := g.Users.View().Password(name)
		if err != nil && !errors.Is(err, auth.ErrAuthFailed) {
			return "", err
		}
		err = g.Passwords.Check(ctx, hash, password)
		if stored, ok := g.Tokens.(interface{ Len() int }); ok && stored.Len() > g.MaxCheapTokens {
			g.Passwords.Forget(hash)
		}
		if err != nil {
			return "", err
		}
		login, err := g.login(ctx, name)
		if err != nil {
			return "", err
		}
		if bytes.Equal(login.Password, hash) {
			return login.Token, nil
		}
	}
	return "", auth.ErrAuthOldRevision
}

// login sends an authentication through the log, without the password (CVE-2021-28235).
func (g *Guard) login(ctx context.Context, name string) (*auth.Login, error) {
	secret, err := g.Tokens.Secret()
	if err != nil {
		return nil, err
	}
	r := &pb.InternalRaftRequest{Authenticate: &pb.InternalAuthenticateRequest{Name: name, SimpleToken: secret}}
	login, err := proposal.Response[auth.Login](g.Proposer.Propose(ctx, r))
	if err != nil {
		return nil, err
	}
	if secret == "" {
		login.Token, err = g.Tokens.Assign(name, login.Revision, "", 0)
	}
	return login, err
}

// AddUser creates a user. Only the password's hash goes through the log, except for etcd 3.4. A hash supplied by the client is ignored.
func (g *Guard) AddUser(ctx context.Context, who auth.Identity, r *pb.AuthUserAddRequest) (err error) {
	add := &pb.AuthUserAddRequest{Name: r.Name, Options: r.Options}
	if !r.GetOptions().GetNoPassword() {
		add.Password = g.Dialect.Password(r.Password)
		if add.HashedPassword, err = g.hashPassword(ctx, who, r.Password); err != nil {
			return err
		}
	}
	_, err = g.ProposeFor(ctx, who, &pb.InternalRaftRequest{AuthUserAdd: add})
	return err
}

// ChangePassword sets a user's password, or else the hash that the client supplies. Without either, it disables login by password.
func (g *Guard) ChangePassword(ctx context.Context, who auth.Identity, r *pb.AuthUserChangePasswordRequest) (err error) {
	change := &pb.AuthUserChangePasswordRequest{Name: r.Name, Password: g.Dialect.Password(r.Password)}
	if r.Password != "" {
		if change.HashedPassword, err = g.hashPassword(ctx, who, r.Password); err != nil {
			return err
		}
	} else if change.Password == "" { // An etcd 3.4 member would ignore the hash, so all members must.
		change.HashedPassword = r.HashedPassword
	}
	_, err = g.ProposeFor(ctx, who, &pb.InternalRaftRequest{AuthUserChangePassword: change})
	return err
}

// hashPassword checks the permission first, because hashing is expensive.
func (g *Guard) hashPassword(ctx context.Context, who auth.Identity, password string) (string, error) {
	err := g.Permit(ctx, who, (*auth.View).Root)
	if err != nil {
		return "", err
	}
	return g.Passwords.Hash(ctx, password)
}
