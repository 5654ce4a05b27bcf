package token

import (
	"context"
	"crypto/rand"
	"errors"
	"math"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"quoin.dev/storage/state/auth"
)

const (
	// DefaultSimpleTTL is the default time after which an unused simple token expires.
	DefaultSimpleTTL = 300 * time.Second

	letters       = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
	secretLetters = 16
	sweepInterval = time.Second

	// A token may arrive before its entry is applied. One from before a restore may name an entry that is far away, so the wait is bounded.
	maxWait = 5 * time.Second
)

var errDisabled = errors.New("auth: cannot issue a token while authentication is disabled")

// simpleProvider stores a session for each token. It measures time in sweeps, so that a lookup need not read the clock.
type simpleProvider struct {
	ttl     int64 // in sweeps
	applied func(ctx context.Context, index uint64) error
	sweeps  atomic.Int64
	sweeper sync.WaitGroup

	mu       sync.RWMutex                   // guards what follows; nothing is called under it
	sessions map[string]*session            // by token; nil while disabled
	byUser   map[string]map[string]struct{} // the tokens of each user
	stop     chan struct{}                  // ends the sweeper; nil while disabled
}

// session is the state of one token.
type session struct {
	user     string
	lastUsed atomic.Int64 // sweep count at the last use
}

func newSimpleProvider(env Env) *simpleProvider {
	ttl := env.SimpleTTL
	if ttl <= 0 {
		ttl = DefaultSimpleTTL
	}
	return &simpleProvider{ttl: int64((ttl + sweepInterval - 1) / sweepInterval), applied: env.Applied}
}

func (s *simpleProvider) Secret() (string, error) {
	secret := make([]byte, 0, secretLetters)
	var random [4 * secretLetters]byte
	for len(secret) < secretLetters {
		_, _ = rand.Read(random[:]) // it never fails
		for _, value := range random {
			b := int(value)
			// Reject values beyond the last multiple of len(letters), to avoid modulo bias.
			if b < 256/len(letters)*len(letters) && len(secret) < secretLetters {
				secret = append(secret, letters[b%len(letters)])
			}
		}
	}
	return string(secret), nil
}

// Assign uses index-1 as the token's suffix, as etcd does, so that tokens work on all members of a mixed cluster.
func (s *simpleProvider) Assign(user string, _ uint64, secret string, index uint64) (string, error) {
	token := secret + "." + strconv.FormatUint(index-1, 10)
	added := &session{user: user}
	added.lastUsed.Store(s.sweeps.Load())
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.sessions == nil {
		return "", errDisabled
	}
	s.sessions[token] = added
	if s.byUser[user] == nil {
		s.byUser[user] = map[string]struct{}{}
	}
	s.byUser[user][token] = struct{}{}
	return token, nil
}

// Len returns the number of valid tokens.
func (s *simpleProvider) Len() int {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return len(s.sessions)
}

func (s *simpleProvider) Lookup(ctx context.Context, token string, current uint64) (auth.Identity, bool) {
	user, ok := s.touch(token)
	if !ok {
		if !s.awaitEntry(ctx, token) {
			return auth.Identity{}, false
		}
		if user, ok = s.touch(token); !ok {
			return auth.Identity{}, false
		}
	}
	return auth.Identity{User: user, Revision: current}, true
}

// touch returns the user of a token and resets the token's TTL.
func (s *simpleProvider) touch(token string) (user string, ok bool) {
	s.mu.RLock()
	found := s.sessions[token]
	s.mu.RUnlock()
	if found == nil {
		return "", false
	}
	if now := s.sweeps.Load(); found.lastUsed.Load() != now {
		found.lastUsed.Store(now)
	}
	return found.user, true
}

// awaitEntry waits for the log entry that a token refers to, and reports whether it is applied.
func (s *simpleProvider) awaitEntry(ctx context.Context, token string) bool {
	index, ok := entryOf(token)
	if !ok {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, maxWait)
	defer cancel()
	return s.applied(ctx, index) == nil
}

// entryOf returns the index of the log entry that a token refers to. ok is false if the token is malformed.
func entryOf(token string) (index uint64, ok bool) {
	if len(token) <= secretLetters+1 || token[secretLetters] != '.' {
		return 0, false
	}
	before, err := strconv.ParseUint(token[secretLetters+1:], 10, 64)
	return before + 1, err == nil && before < math.MaxUint64
}

func (s *simpleProvider) Enable() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.sessions != nil {
		return
	}
	s.sessions, s.stop = map[string]*session{}, make(chan struct{})
	s.byUser = map[string]map[string]struct{}{}
	stop := s.stop
	s.sweeper.Go(func() { s.sweep(stop) })
}

// sweep periodically removes the tokens that have been unused for longer than the TTL.
func (s *simpleProvider) sweep(stop chan struct{}) {
	ticker := time.NewTicker(sweepInterval)
	defer ticker.Stop()
	for {
		select {
		case <-stop:
			return
		case <-ticker.C:
		}
		now := s.sweeps.Add(1)
		s.drop(func(l *session) bool { return now-l.lastUsed.Load() > s.ttl })
	}
}

// drop removes the tokens for which ends returns true. It scans under the read lock, so that lookups can continue.
func (s *simpleProvider) drop(ends func(*session) bool) {
	var ended []string
	s.mu.RLock()
	for token, session := range s.sessions {
		if ends(session) {
			ended = append(ended, token)
		}
	}
	s.mu.RUnlock()
	if len(ended) == 0 {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, token := range ended {
		// Check again. A token that was used since the scan may stay, since no client has seen it expire.
		if session := s.sessions[token]; session != nil && ends(session) {
			delete(s.sessions, token)
			if delete(s.byUser[session.user], token); len(s.byUser[session.user]) == 0 {
				delete(s.byUser, session.user)
			}
		}
	}
}

func (s *simpleProvider) Disable() {
	s.mu.Lock()
	if s.sessions != nil {
		close(s.stop)
		s.sessions, s.byUser, s.stop = nil, nil, nil
	}
	s.mu.Unlock()
	s.sweeper.Wait()
}

func (s *simpleProvider) Forget(user string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for token := range s.byUser[user] {
		delete(s.sessions, token)
	}
	delete(s.byUser, user)
}

func (s *simpleProvider) Close() { s.Disable() }
