package v2

import (
	"context"
	"crypto/sha256"
	"errors"
	"net/http"
	"sync"
	"time"

	"quoin.dev/client"
	"quoin.dev/proxy/internal/v2/store"
	"quoin.dev/storage/v2layout"
)

const (
	// maxAccounts bounds the logged-in users, not counting the anonymous account.
	maxAccounts = 1000
	// accountIdle is how long a user stays logged in after the last request.
	accountIdle = 5 * time.Minute
)

var errTooManyUsers = errors.New("too many concurrent users")

type credentials struct{ name, password string }

// account is a logged-in user: a client that holds and renews a token. The cluster authorizes each request.
type account struct {
	key    [sha256.Size]byte
	client *client.Client
	store  *store.Store

	ready chan struct{} // closed when the fields above or err are set
	err   error

	inUse int       // requests in flight
	last  time.Time // when the last of them ended
	stale bool      // the cluster rejected it, so the next request logs in again
}

// users caches logged-in accounts and closes idle ones. mu guards the map and each account's inUse, last and stale. It is never
// held across a call to the cluster.
type users struct {
	cluster client.Config
	layout  v2layout.Layout

	mu           sync.Mutex
	accounts     map[[sha256.Size]byte]*account
	lastEviction time.Time // when evictIdle last scanned the accounts
}

func newUsers(cluster client.Config, layout v2layout.Layout) *users {
	return &users{cluster: cluster, layout: layout, accounts: map[[sha256.Size]byte]*account{}}
}

// do serves a request as its user. If the cluster no longer accepts the login, do logs in again and retries once. That happens
// when the token predates enabling authentication, or the password has changed.
func (u *users) do(r *http.Request, serve func(*account) *store.Error) (no *store.Error) {
	var c credentials
	c.name, c.password, _ = r.BasicAuth()
	for range 2 {
		a, err := u.acquire(r.Context(), c)
		if err != nil {
			return asError(store.Refusal(err))
		}
		no = serve(a)
		again := no != nil && no.LoggedOut && c != credentials{}
		if again {
			u.invalidate(a)
		}
		u.release(a)
		if !again {
			break
		}
	}
	return no
}

// acquire returns a user's account, which the caller must release. It fails if the user cannot log in.
func (u *users) acquire(ctx context.Context, c credentials) (*account, error) {
	key := c.key()
	for _, idle := range u.evictIdle() {
		idle.close()
	}
	u.mu.Lock()
	a, known := u.accounts[key]
	if !known {
		if len(u.accounts) > maxAccounts && c != (credentials{}) {
			u.mu.Unlock()
			return nil, errTooManyUsers
		}
		a = &account{key: key, ready: make(chan struct{})}
		u.accounts[key] = a
	}
	a.inUse++
	u.mu.Unlock()
	if !known {
		a.logIn(u.cluster, u.layout, c)
	}
	select {
	case <-a.ready:
	case <-ctx.Done():
		u.release(a)
		return nil, ctx.Err()
	}
	if a.err != nil {
		u.invalidate(a)
		u.release(a)
		return nil, a.err
	}
	return a, nil
}

// key returns the map key for the credentials.
func (c credentials) key() [sha256.Size]byte {
	return sha256.Sum256([]byte(c.name + "\x00" + c.password))
}

func (a *account) logIn(config client.Config, layout v2layout.Layout, c credentials) {
	defer close(a.ready)
	config.Username, config.Password = c.name, c.password
	if a.client, a.err = client.New(config); a.err == nil {
		a.store = store.New(a.client, layout)
	}
}

func (u *users) release(a *account) {
	u.mu.Lock()
	a.inUse--
	a.last = time.Now()
	last := a.stale && a.inUse == 0
	u.mu.Unlock()
	if last {
		a.close()
	}
}

// invalidate makes the user's next request log in again.
func (u *users) invalidate(a *account) {
	u.mu.Lock()
	defer u.mu.Unlock()
	a.stale = true
	if u.accounts[a.key] == a {
		delete(u.accounts, a.key)
	}
}

// evictIdle removes and returns idle accounts, which the caller must close.
func (u *users) evictIdle() (all []*account) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if time.Since(u.lastEviction) < accountIdle/10 {
		return nil
	}
	u.lastEviction = time.Now()
	for key, a := range u.accounts {
		if a.inUse == 0 && time.Since(a.last) > accountIdle {
			delete(u.accounts, key)
			all = append(all, a)
		}
	}
	return all
}

// close closes all accounts. No request may be in flight.
func (u *users) close() {
	u.mu.Lock()
	all := u.accounts
	u.accounts = map[[sha256.Size]byte]*account{}
	u.mu.Unlock()
	for _, a := range all {
		a.close()
	}
}

func (a *account) close() {
	if a.client != nil {
		a.store.Close()
		_ = a.client.Close()
	}
}
