package token

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"time"

	"go.uber.org/zap"

	"quoin.dev/storage/state/auth"
)

// Env is what a provider needs of its member.
type Env struct {
	Logger *zap.Logger
	// SimpleTTL is how long an unused simple token lives; 0 means DefaultSimpleTTL.
	SimpleTTL time.Duration
	// Applied waits until the entry at index is applied here, or ctx is done.
	Applied func(ctx context.Context, index uint64) error
}

// New returns the provider that the options ask for; the caller closes it. Error: keys that can not be read or used.
func New(o Options, env Env) (auth.TokenProvider, error) {
	switch o.kind {
	case kindSimple:
		return newSimpleProvider(env), nil
	case kindJWT:
		s, err := newJWTProvider(o, env.Logger)
		if err != nil {
			return nil, err // a nil *jwtProvider would be a non-nil interface that panics on use
		}
		return s, nil
	}
	return noopProvider{}, nil
}

// fingerprint identifies a token in logs without revealing it.
func fingerprint(token string) string {
	sum := sha256.Sum256([]byte(token))
	return hex.EncodeToString(sum[:6])
}

// noopProvider issues no tokens and accepts none.
type noopProvider struct{}

func (noopProvider) Secret() (string, error) { return "", nil }

func (noopProvider) Assign(string, uint64, string, uint64) (string, error) {
	return "", auth.ErrAuthFailed
}

func (noopProvider) Lookup(context.Context, string, uint64) (auth.Identity, bool) {
	return auth.Identity{}, false
}

func (noopProvider) Enable()       {}
func (noopProvider) Disable()      {}
func (noopProvider) Forget(string) {}
func (noopProvider) Close()        {}
