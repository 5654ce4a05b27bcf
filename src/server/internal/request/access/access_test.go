package access

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"golang.org/x/crypto/bcrypt"

	"quoin.dev/api/authpb"
	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/data/store"
	"quoin.dev/server/internal/request/proposal"
	"quoin.dev/storage/backend"
	"quoin.dev/storage/state/apply"
	"quoin.dev/storage/state/auth"
	"quoin.dev/storage/state/lease"
	"quoin.dev/storage/state/membership"
)

var errInjected = errors.New("injected failure")

// emptyDatabase has no rows, and discards what is written.
type emptyDatabase struct{ store.Discard }

func (emptyDatabase) Get(backend.Bucket, []byte) []byte                                  { return nil }
func (emptyDatabase) Scan(backend.Bucket, []byte, []byte, func(_, _ []byte) error) error { return nil }

// fakeMember runs a Guard on a state machine that applies each proposal at once. It also provides the tokens.
type fakeMember struct {
	*Guard
	state   apply.State
	calls   []string                // read, secret, propose and assign, in order
	before  func(call string) error // runs before each of them, and may fail it
	entries []*pb.InternalRaftRequest
	secret  string // empty for tokens that the proposing member issues
	tokens  int
}

// newMember returns a member with authentication enabled, and with the users root and alice. Their password is "right".
func newMember(t *testing.T) *fakeMember {
	w, db := NewWithT(t), emptyDatabase{}
	m := &fakeMember{secret: "secret", before: func(string) error { return nil }}
	users := auth.New(m)
	w.Expect(users.Load(db, db)).To(Succeed())
	alarms, err := apply.LoadAlarms(db, db)
	w.Expect(err).NotTo(HaveOccurred())
	m.state = apply.State{
		Auth: users, Alarms: alarms, Leases: lease.New(db, lease.Options{}), Members: membership.New(db, membership.Options{}),
	}
	m.Guard = &Guard{
		Config: config.Default(), Users: users, Tokens: m, Passwords: auth.NewPasswords(bcrypt.MinCost), Store: m, Reads: m, Proposer: m,
	}
	hash := m.hash(t, "right")
	w.Expect(errors.Join(
		users.AddUser(&pb.AuthUserAddRequest{Name: auth.Root, HashedPassword: hash}), users.GrantRole(auth.Root, auth.Root),
		users.AddUser(&pb.AuthUserAddRequest{Name: "alice", HashedPassword: hash}), users.Enable(),
	)).To(Succeed())
	return m
}

func (m *fakeMember) hash(t *testing.T, password string) string {
	hash, err := bcrypt.GenerateFromPassword([]byte(password), bcrypt.MinCost)
	NewWithT(t).Expect(err).NotTo(HaveOccurred())
	return base64.StdEncoding.EncodeToString(hash)
}

// on runs f before the next n calls of one kind.
func (m *fakeMember) on(call string, n int, f func() error) {
	m.before = func(c string) error {
		if c != call || n == 0 {
			return nil
		}
		n--
		return f()
	}
}

func (m *fakeMember) fail(call string) { m.on(call, 1, func() error { return errInjected }) }

func (m *fakeMember) call(name string) error {
	m.calls = append(m.calls, name)
	return m.before(name)
}

func (m *fakeMember) user(name string) auth.Identity {
	return auth.Identity{User: name, Revision: m.Users.View().Revision()}
}

func (m *fakeMember) Wait(context.Context) error            { return m.call("read") }
func (m *fakeMember) View(f func(*apply.State) error) error { return f(&m.state) }

func (m *fakeMember) Propose(ctx context.Context, r *pb.InternalRaftRequest) (apply.Result, error) {
	return m.ProposeIn(ctx, proposal.AnyTerm, auth.Identity{}, r)
}

func (m *fakeMember) ProposeIn(_ context.Context, _ uint64, who auth.Identity, r *pb.InternalRaftRequest) (apply.Result, error) {
	if err := m.call("propose"); err != nil {
		return apply.Result{}, err
	}
	r.Header = &pb.RequestHeader{Username: who.User, AuthRevision: who.Revision}
	m.entries = append(m.entries, r)
	result := m.state.Apply(r, uint64(len(m.entries)), true)
	return result, result.Err
}

func (m *fakeMember) Secret() (string, error) { return m.secret, m.call("secret") }
func (m *fakeMember) Len() int                { return m.tokens }
func (m *fakeMember) Enable()                 {}
func (m *fakeMember) Disable()                {}
func (m *fakeMember) Forget(string)           {}
func (m *fakeMember) Close()                  {}

func (m *fakeMember) Assign(user string, revision uint64, secret string, index uint64) (string, error) {
	return fmt.Sprintf("%s@%d:%s.%d", user, revision, secret, index), m.call("assign")
}

func (m *fakeMember) Lookup(_ context.Context, token string, current uint64) (auth.Identity, bool) {
	return auth.Identity{User: "alice", Revision: current}, token == "valid"
}

func TestIdentifyPrefersTheTokenToTheCertificate(t *testing.T) {
	w, m := NewWithT(t), newMember(t)
	identify := func(token, commonName string) (auth.Identity, error) {
		return m.Identify(t.Context(), auth.Credentials{Token: token, CommonName: commonName})
	}
	w.Expect(identify("", "")).To(BeZero())
	w.Expect(identify("valid", "bob")).To(Equal(m.user("alice")))
	w.Expect(identify("invalid", "bob")).Error().To(MatchError(auth.ErrInvalidAuthToken))
	w.Expect(identify("", "bob")).To(Equal(auth.Identity{User: "bob", Revision: m.Users.View().Revision(), Certificate: true}))
	m.Users.Disable()
	w.Expect(identify("invalid", "bob")).To(BeZero(), "while authentication is disabled")
}

func TestRootHasAnIdentityOnlyWithAuthentication(t *testing.T) {
	w, m := NewWithT(t), newMember(t)
	w.Expect(m.Root()).To(Equal(m.user(auth.Root)))
	m.Users.Disable()
	w.Expect(m.Root()).To(BeZero())
}

func TestDenialIsConfirmedByAReadIndex(t *testing.T) {
	w, m := NewWithT(t), newMember(t)
	addRole := func(user, role string) error {
		m.calls = nil
		_, err := m.ProposeFor(t.Context(), m.user(user), &pb.InternalRaftRequest{AuthRoleAdd: &pb.AuthRoleAddRequest{Name: role}})
		return err
	}
	w.Expect(addRole(auth.Root, "a")).To(Succeed())
	w.Expect(m.calls).To(Equal([]string{"propose"}))
	w.Expect(addRole("alice", "b")).To(MatchError(auth.ErrPermissionDenied))
	w.Expect(m.calls).To(Equal([]string{"read"}), "a denied request stays out of the log")
	m.fail("read")
	w.Expect(addRole("alice", "b")).To(MatchError(errInjected))
	m.on("read", 1, func() error { return m.Users.GrantRole("alice", auth.Root) })
	w.Expect(addRole("alice", "b")).To(Succeed(), "the view was stale")
	w.Expect(m.calls).To(Equal([]string{"read", "propose"}))
}

func TestOnlyACertificateIsRetriedAfterAnAuthChange(t *testing.T) {
	const always = 1000
	timeoutSeconds := int(config.Default().RequestTimeout().Seconds())
	for name, c := range map[string]struct {
		certificate        bool
		failure, want      error
		failures, attempts int
	}{
		"token":              {false, auth.ErrAuthOldRevision, auth.ErrAuthOldRevision, 1, 1},
		"certificate":        {true, auth.ErrAuthOldRevision, nil, 2, 3},
		"another failure":    {true, errInjected, errInjected, 1, 1},
		"until the deadline": {true, auth.ErrAuthOldRevision, auth.ErrAuthOldRevision, always, timeoutSeconds + 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			w, m := NewWithT(t), newMember(t)
			m.on("propose", c.failures, func() error {
				time.Sleep(time.Second)
				return errors.Join(c.failure, m.Users.AddRole(fmt.Sprint(len(m.calls))))
			})
			who := m.user(auth.Root)
			who.Certificate = c.certificate
			_, err := m.ProposeFor(t.Context(), who, &pb.InternalRaftRequest{AuthUserList: &pb.AuthUserListRequest{}})
			w.Expect(errors.Is(err, c.want)).To(BeTrue(), "%s: got %v", name, err)
			w.Expect(m.calls).To(HaveLen(c.attempts), name)
			if err == nil {
				w.Expect(m.entries[0].Header.AuthRevision).To(Equal(m.Users.View().Revision()), name)
			}
		})
	}
}

func TestOldTokenKeepsItsRevision(t *testing.T) {
	w, m := NewWithT(t), newMember(t)
	old := m.user("alice")
	w.Expect(m.Users.AddRole("r")).To(Succeed())
	put := &pb.InternalRaftRequest{Put: &pb.PutRequest{Key: []byte("k")}}
	w.Expect(m.ProposeFor(t.Context(), old, put)).Error().To(MatchError(auth.ErrAuthOldRevision))
}

func TestKeysOfALeaseAreCheckedBeforeProposing(t *testing.T) {
	w, m := NewWithT(t), newMember(t)
	w.Expect(errors.Join(
		m.Users.AddRole("r"), m.Users.GrantRole("alice", "r"),
		m.Users.GrantPermission("r", &authpb.Permission{PermType: authpb.Permission_WRITE, Key: []byte("a")}),
	)).To(Succeed())
	w.Expect(m.state.Leases.Grant(1, 10)).Error().NotTo(HaveOccurred())
	check := func() []bool {
		return []bool{
			m.EveryKey(1, func(key string) bool { return key == "a" }),
			m.EveryRange(1, func(key string) (string, bool) { return key + "\x00", key == "a" }),
		}
	}
	m.state.Leases.Attach(1, []byte("a"))
	w.Expect(check()).To(HaveEach(true))
	m.state.Leases.Attach(1, []byte("b"))
	w.Expect(check()).To(HaveEach(false))
	revoke := &pb.InternalRaftRequest{LeaseRevoke: &pb.LeaseRevokeRequest{ID: 1}}
	w.Expect(m.ProposeFor(t.Context(), m.user("alice"), revoke)).Error().To(MatchError(auth.ErrPermissionDenied))
	w.Expect(m.entries).To(BeEmpty())
}

func TestConfirmSeesAPasswordChangeThatIsNotAppliedYet(t *testing.T) {
	w, m := NewWithT(t), newMember(t)
	root := m.user(auth.Root)
	w.Expect(m.Confirm(t.Context(), root)).To(Succeed())
	m.on("read", 1, func() error {
		return m.Users.ChangePassword(&pb.AuthUserChangePasswordRequest{Name: auth.Root, HashedPassword: m.hash(t, "new")})
	})
	w.Expect(m.Confirm(t.Context(), root)).To(MatchError(auth.ErrAuthOldRevision))
}
