package member

import (
	"context"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/internal/request/access"
	"quoin.dev/storage/state/auth"
)

// Credentials are what a client sent with a request: a Token, or else the CommonName of its certificate.
type Credentials = access.Credentials

// Auth returns the current users, roles and permissions. It takes no lock.
func (m *Member) Auth() *auth.View { return m.store.Auth.View() }

// Identify returns the sender of a request. The identity is empty without credentials, or while authentication is disabled.
// Errors: auth.ErrInvalidAuthToken, auth.ErrAuthOldRevision.
func (m *Member) Identify(ctx context.Context, c Credentials) (auth.Identity, error) {
	return m.access.Identify(ctx, c)
}

// Permit runs a permission check. A denial is checked again after a read index, because the local view may be stale.
func (m *Member) Permit(ctx context.Context, who auth.Identity, allowed func(*auth.View, auth.Identity) error) error {
	return m.access.Permit(ctx, who, allowed)
}

// Confirm checks after a read index that who has logged in with the user's present password. It needs a quorum.
func (m *Member) Confirm(ctx context.Context, who auth.Identity) error {
	return m.access.Confirm(ctx, who)
}

// Attached looks up the keys of leases in the applied state.
func (m *Member) Attached() auth.Attached { return m.access }

// Authenticate checks a password and returns a new token. Errors: auth.ErrAuthNotEnabled, auth.ErrAuthFailed,
// auth.ErrNoPasswordUser.
func (m *Member) Authenticate(ctx context.Context, name, password string) (token string, err error) {
	return m.access.Authenticate(ctx, name, password)
}

// AddUser creates a user. Only the password's hash goes through the log.
func (m *Member) AddUser(ctx context.Context, who auth.Identity, r *pb.AuthUserAddRequest) (err error) {
	return m.access.AddUser(ctx, who, r)
}

// ChangePassword sets a user's password. Without a password or a hash, it disables login by password.
func (m *Member) ChangePassword(ctx context.Context, who auth.Identity, r *pb.AuthUserChangePasswordRequest) (err error) {
	return m.access.ChangePassword(ctx, who, r)
}
