package auth

import (
	"bytes"
	"context"
	"sync/atomic"

	"quoin.dev/storage/schema"
)

// firstRevision is the auth revision of a new store.
const firstRevision = 1

// Store holds the users, the roles and the enabled flag, as of the last applied entry. Only the applier changes it; any goroutine
// may read it without a lock. It outlives the database and is reloaded after a snapshot is received.
type Store struct {
	tokens  TokenProvider
	rows    schema.Writer // writes rows to the batch that is being applied
	holders holders       // of the current view; only the applier uses it
	view    atomic.Pointer[View]
}

// New returns a store with no users and authentication disabled. Call Load to read the stored state.
func New(tokens TokenProvider) *Store {
	s := &Store{tokens: tokens, holders: holders{}}
	s.install(&View{revision: firstRevision, users: newTable(sumUser), roles: newTable(sumRole)})
	return s
}

// install makes next the current view.
func (s *Store) install(next *View) {
	next.lifetime, next.end = context.WithCancel(context.Background())
	if last := s.view.Swap(next); last != nil {
		last.end()
	}
}

// View returns the current users, roles and enabled flag.
func (s *Store) View() *View { return s.view.Load() }

// Load replaces the whole state with the stored one, and persists further changes into rows. Startup and snapshot recovery both
// use it, so that neither can miss a part (etcd#14571, etcd#14355). Tokens stay valid (etcd#13205), unless their user was deleted
// or changed password meanwhile.
func (s *Store) Load(stored schema.Reader, rows schema.Writer) error {
	next := &View{enabled: schema.AuthEnabled(stored), revision: schema.AuthRevision(stored), users: newTable(sumUser), roles: newTable(sumRole)}
	users, err := schema.Users(stored)
	if err != nil {
		return err
	}
	roles, err := schema.Roles(stored)
	if err != nil {
		return err
	}
	for _, r := range roles {
		next.roles.set(string(r.Name), r)
	}
	if next.revision == 0 {
		next.revision = firstRevision // goes to disk with the first batch
		schema.PutAuthRevision(rows, next.revision)
	}
	for _, u := range users {
		loaded := newUser(u, next.revision)
		loaded.estimated = s.View().users.get(string(u.Name)) == nil
		next.users.set(string(u.Name), loaded)
	}
	for name, u := range s.View().users.all() {
		if now := next.users.get(name); now != nil && bytes.Equal(now.row.Password, u.row.Password) {
			now.since, now.estimated = min(u.since, now.since), u.estimated
		} else {
			s.tokens.Forget(name)
		}
	}
	s.rows, s.holders = rows, holders{}
	for _, u := range users {
		s.holders.add(string(u.Name), u.Roles...)
	}
	s.install(next)
	if next.enabled {
		s.tokens.Enable()
	} else {
		s.tokens.Disable()
	}
	return nil
}

// publish increments the auth revision and makes next the current view.
func (s *Store) publish(next *View) {
	next.revision++
	schema.PutAuthRevision(s.rows, next.revision)
	s.install(next)
}

// Enable enables authentication. It is idempotent. Errors: ErrRootUserNotExist, ErrRootRoleNotExist.
func (s *Store) Enable() error {
	next := s.View().clone()
	u := next.users.get(Root)
	switch {
	case next.enabled:
		return nil
	case u == nil:
		return ErrRootUserNotExist
	case !u.isRoot:
		return ErrRootRoleNotExist
	}
	next.enabled = true
	schema.PutAuthEnabled(s.rows, true)
	s.tokens.Enable()
	s.install(next)
	return nil
}

// Disable disables authentication and invalidates all tokens. It is idempotent.
func (s *Store) Disable() {
	next := s.View().clone()
	if !next.enabled {
		return
	}
	next.enabled = false
	for name, u := range s.View().users.all() { // everybody may do everything, which UnchangedFor must see
		next.users.set(name, u.with(u.row))
	}
	schema.PutAuthEnabled(s.rows, false)
	s.publish(next)
	s.tokens.Disable()
}

// Login is the result of an applied Authenticate request.
type Login struct {
	Token    string // "" for kinds of tokens that the proposing member issues itself
	Revision uint64 // auth revision when the request was applied
	Password []byte // the user's password hash at that time; the login is valid only if this is the hash that was checked
}

// Login assigns a token to a user whose password was checked before the entry was proposed. Errors: those of View.Password and
// TokenProvider.Assign.
func (s *Store) Login(name, secret string, index uint64) (l Login, err error) {
	v := s.View()
	l.Revision = v.revision
	if l.Password, err = v.Password(name); err != nil {
		return Login{}, err
	}
	if secret != "" {
		l.Token, err = s.tokens.Assign(name, v.revision, secret, index)
	}
	return l, err
}
