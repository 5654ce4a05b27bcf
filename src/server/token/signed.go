package token

import (
	"context"
	"encoding/json"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"go.uber.org/zap"

	"quoin.dev/storage/state/auth"
)

const (
	// pollInterval is how often the key files are read.
	pollInterval = time.Second

	// maxVerified bounds the number of cached verified tokens, and maxVerifiedBytes the size of each: 16 MB at most. Tokens that
	// are not cached are verified on every use.
	maxVerified      = 4096
	maxVerifiedBytes = 4 << 10
)

// jwtProvider issues and verifies JWTs. It caches verified tokens, since checking a signature takes longer than the rest of a
// request.
type jwtProvider struct {
	method jwt.SigningMethod
	ttl    time.Duration
	parser *jwt.Parser
	files  keyFiles
	logger *zap.Logger
	state  atomic.Pointer[verifier] // replaced as a whole when keys change
	stop   chan struct{}
	poller sync.WaitGroup
}

// verifier is a set of keys and a cache of the tokens verified with them.
type verifier struct {
	*keyring
	mu    sync.RWMutex // guards cache
	cache map[string]verified
}

// verified holds the claims of a valid token.
type verified struct {
	identity auth.Identity
	expires  time.Time // zero: never
}

func newJWTProvider(o Options, logger *zap.Logger) (*jwtProvider, error) {
	data, err := o.files.read()
	if err != nil {
		return nil, err
	}
	ring, err := newKeyring(o.method, data)
	if err != nil {
		return nil, err
	}
	s := &jwtProvider{
		method: o.method,
		ttl:    o.ttl,
		parser: jwt.NewParser(jwt.WithValidMethods([]string{o.method.Alg()}), jwt.WithJSONNumber()),
		files:  o.files,
		logger: logger,
		stop:   make(chan struct{}),
	}
	s.setKeys(ring, data)
	s.poller.Go(func() { s.poll(data) })
	return s, nil
}

// setKeys installs new keys, and warns if they are weak.
func (s *jwtProvider) setKeys(ring *keyring, data keyData) {
	if weak := weakness(s.method, data); weak != nil {
		s.logger.Warn("weak JWT signing key", zap.Error(weak))
	}
	s.state.Store(&verifier{keyring: ring, cache: map[string]verified{}})
}

// poll reloads the keys when their files change.
func (s *jwtProvider) poll(last keyData) {
	ticker := time.NewTicker(pollInterval)
	defer ticker.Stop()
	failed := ""
	for {
		select {
		case <-s.stop:
			return
		case <-ticker.C:
		}
		data, err := s.files.read()
		if err == nil && data.equal(last) {
			failed = ""
			continue
		}
		var ring *keyring
		if err == nil {
			ring, err = newKeyring(s.method, data)
		}
		if err != nil {
			if err.Error() != failed {
				s.logger.Warn("failed to reload the JWT keys; keeping the previous ones", zap.Error(err))
			}
			failed = err.Error()
			continue
		}
		last, failed = data, ""
		s.setKeys(ring, data)
		s.logger.Info("reloaded the JWT keys", zap.Int("verifying-keys", len(ring.verifying)), zap.Bool("can-sign", ring.signing != nil))
	}
}

// Secret implements auth.TokenProvider. A JWT has no random part; Assign creates the whole token.
func (s *jwtProvider) Secret() (string, error) { return "", nil }

func (s *jwtProvider) Assign(user string, revision uint64, _ string, _ uint64) (string, error) {
	key := s.state.Load().signing
	if key == nil {
		return "", errVerifyOnly
	}
	return jwt.NewWithClaims(s.method, jwt.MapClaims{
		"username": user,
		"revision": revision,
		"exp":      time.Now().Add(s.ttl).Unix(),
	}).SignedString(key)
}

func (s *jwtProvider) Lookup(_ context.Context, token string, _ uint64) (auth.Identity, bool) {
	state := s.state.Load()
	state.mu.RLock()
	known, ok := state.cache[token]
	state.mu.RUnlock()
	if !ok {
		var err error
		if known, err = s.verify(state, token); err != nil {
			s.logger.Debug("rejected a JWT", zap.String("token-fingerprint", fingerprint(token)), zap.Error(err))
			return auth.Identity{}, false
		}
		state.addToCache(token, known)
	} else if !known.expires.IsZero() && !time.Now().Before(known.expires) {
		return auth.Identity{}, false
	}
	return known.identity, true
}

func (s *jwtProvider) verify(state *verifier, text string) (v verified, err error) {
	claims := jwt.MapClaims{}
	keys := func(*jwt.Token) (any, error) { return jwt.VerificationKeySet{Keys: state.verifying}, nil }
	if _, err := s.parser.ParseWithClaims(text, claims, keys); err != nil {
		return v, err
	}
	end, err := claims.GetExpirationTime()
	if err != nil {
		return v, err
	}
	if end != nil {
		v.expires = end.Time
	}
	// A valid signature does not imply well-formed claims (etcd#15676).
	user, _ := claims["username"].(string)
	number, _ := claims["revision"].(json.Number)
	revision, err := strconv.ParseUint(strings.TrimSuffix(number.String(), ".0"), 10, 64) // some issuers write all numbers as floats
	if user == "" || err != nil || revision == 0 {
		return v, jwt.ErrTokenRequiredClaimMissing
	}
	v.identity = auth.Identity{User: user, Revision: revision}
	return v, nil
}

// addToCache caches a valid token. It clears a full cache; active tokens are cached again on their next use.
func (v *verifier) addToCache(token string, good verified) {
	if len(token) > maxVerifiedBytes {
		return
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if len(v.cache) >= maxVerified {
		clear(v.cache)
	}
	v.cache[token] = good
}

// Enable, Disable and Forget do nothing: a JWT carries the auth revision, which auth.View.Current checks.

func (s *jwtProvider) Enable()       {}
func (s *jwtProvider) Disable()      {}
func (s *jwtProvider) Forget(string) {}

func (s *jwtProvider) Close() {
	close(s.stop)
	s.poller.Wait()
}
