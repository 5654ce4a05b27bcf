package auth

import "context"

// Credentials are what a client sent with a request.
type Credentials struct {
	Token string
	// CommonName comes from the client certificate. It is used only if there is no token.
	CommonName string
}

// Identity is the caller of a request. The zero value is an unauthenticated caller.
type Identity struct {
	User string
	// Revision is the auth revision for which the credentials are valid. A request with an older revision than the member's is
	// rejected, since the user's permissions may have changed.
	Revision uint64
	// Certificate means that User is the common name of a client certificate. A certificate proves only the name, so it stays
	// valid when users or roles change. Such a user is checked against the current users and roles, regardless of Revision.
	Certificate bool
}

// TokenProvider issues tokens to users who authenticated with a password, and maps tokens back to users. It is safe for
// concurrent use. Only Lookup may block.
//
// Every member knows a simple token, since each assigns it when it applies the same entry. The token is built from the entry's
// secret and index. Other kinds of tokens are self-contained.
type TokenProvider interface {
	// Secret generates the random part of a new token before its entry is proposed. The entry carries it as
	// InternalAuthenticateRequest.simple_token. It is "" for tokens without such a part. Secret fails if the random source does.
	Secret() (string, error)
	// Assign returns a token for a user at an auth revision, when the entry at index is applied. It fails if this member has no
	// signing key.
	Assign(user string, revision uint64, secret string, index uint64) (string, error)
	// Lookup returns the identity behind a token, or false if the token is invalid. A token that carries no auth revision gets
	// the revision current. Lookup waits until the token's entry is applied locally, or ctx is done.
	Lookup(ctx context.Context, token string, current uint64) (Identity, bool)
	// Enable is called when authentication is enabled, including at startup. It is idempotent.
	Enable()
	// Disable forgets every token. No token is found or assigned until Enable.
	Disable()
	// Forget invalidates the tokens of a user who was deleted or has a new password.
	Forget(user string)
	// Close stops background work. No method is called afterwards.
	Close()
}
