package member

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"quoin.dev/api/authpb"
	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/config"
	"quoin.dev/storage/backend"
	"quoin.dev/storage/state/auth"
)

// login authenticates a user, and returns the identity and the token.
func (m *Member) login(t testing.TB, user string) (auth.Identity, string) {
	t.Helper()
	token, err := m.Access.Authenticate(t.Context(), user, "password of "+user)
	if err != nil {
		t.Fatalf("authenticate %s: %v", user, err)
	}
	who, err := m.Access.Identify(t.Context(), auth.Credentials{Token: token})
	if err != nil {
		t.Fatalf("identify %s: %v", user, err)
	}
	return who, token
}

// authRows returns the raw database rows of users and roles.
func (m *Member) authRows(t testing.TB) map[string]string {
	t.Helper()
	rows := map[string]string{}
	err := m.Store.WithBackend(func(b *backend.Backend) error {
		view := b.View()
		defer view.Close()
		for _, bucket := range []backend.Bucket{backend.Auth, backend.AuthUsers, backend.AuthRoles} {
			err := view.Scan(bucket, nil, nil, func(key, value []byte) error {
				rows[bucket.Name()+"/"+string(key)] = string(value)
				return nil
			})
			if err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return rows
}

// putAs proposes a put on behalf of a user.
func (m *Member) putAs(ctx context.Context, who auth.Identity, r *pb.PutRequest) error {
	_, err := m.ProposeFor(ctx, who, &pb.InternalRaftRequest{Put: r})
	return err
}

// enableAuth creates root and a user u who may write the range [a, b), and enables authentication.
func (m *Member) enableAuth(t testing.TB) {
	t.Helper()
	for _, user := range []string{auth.Root, "u"} {
		if err := m.Access.AddUser(t.Context(), auth.Identity{}, &pb.AuthUserAddRequest{Name: user, Password: "password of " + user}); err != nil {
			t.Fatal(err)
		}
	}
	for _, r := range []*pb.InternalRaftRequest{
		{AuthRoleAdd: &pb.AuthRoleAddRequest{Name: "r"}},
		{AuthRoleGrantPermission: &pb.AuthRoleGrantPermissionRequest{Name: "r", Perm: &authpb.Permission{
			PermType: authpb.Permission_WRITE, Key: []byte("a"), RangeEnd: []byte("b"),
		}}},
		{AuthUserGrantRole: &pb.AuthUserGrantRoleRequest{User: "u", Role: "r"}},
		{AuthUserGrantRole: &pb.AuthUserGrantRoleRequest{User: auth.Root, Role: auth.Root}},
		{AuthEnable: &pb.AuthEnableRequest{}},
	} {
		if _, err := m.Proposer.Propose(t.Context(), r); err != nil {
			t.Fatal(err)
		}
	}
}

// All members make the same authorization decisions:
//   - etcd#14571: after receiving a snapshot.
//   - etcd#14355, etcd#13946: after a restart.
//   - etcd#11651: a restart does not apply auth entries twice, which would change the auth revision.
//   - etcd#13205: leases expire on every member, even under a leader that has received a snapshot.
func TestAuthStateIsTheSameOnAllMembers(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := newTrio(t, func(cfg *config.Config) {
			cfg.Raft.SnapshotCount, cfg.Raft.SnapshotCatchupEntries = 20, 5
		})
		c.start(t, 0, 1, 2)
		late := (c.awaitLeader(t) + 1) % 3
		from := c.members[(late+1)%3]
		c.stop(late)
		from.enableAuth(t)
		u, token := from.login(t, "u")
		root := from.Access.Root()
		for i := range 60 {
			w.Expect(from.putAs(t.Context(), u, &pb.PutRequest{Key: []byte("a" + strconv.Itoa(i%7))})).To(Succeed())
		}
		for i, m := range c.members {
			if i != late {
				w.Eventually(func() uint64 { first, _ := m.dir.Log.FirstIndex(); return first }, soon).Should(BeNumerically(">", 20), "the raft log is compacted")
			}
		}
		expectSameState := func() {
			t.Helper()
			for _, m := range c.members { // including from
				w.Expect(m.ReadIndex(t.Context())).To(Succeed())
			}
			for _, m := range c.members {
				w.Expect(m.Store.Auth.View().Enabled()).To(BeTrue())
				w.Expect(m.Store.Auth.View().Revision()).To(Equal(from.Store.Auth.View().Revision()))
				w.Expect(m.hash(t)).To(Equal(from.hash(t)))
				w.Expect(m.authRows(t)).To(Equal(from.authRows(t)))
			}
		}
		c.start(t, late)
		w.Expect(c.members[late].lastSnapshot()).To(BeNumerically(">=", 20))
		expectSameState()
		for round := range 2 {
			for _, m := range c.members {
				who, fresh := m.login(t, "u")
				w.Expect(m.putAs(t.Context(), who, &pb.PutRequest{Key: []byte("a"), Value: []byte(fmt.Sprint(round))})).To(Succeed())
				w.Expect(m.putAs(t.Context(), who, &pb.PutRequest{Key: []byte("b")})).To(MatchError(auth.ErrPermissionDenied))
				for _, other := range c.members {
					same, err := other.Access.Identify(t.Context(), auth.Credentials{Token: fresh})
					w.Expect(err).NotTo(HaveOccurred(), "every member knows the token that one has made")
					w.Expect(same).To(Equal(who))
				}
			}
			expectSameState()
			_, err := c.members[late].ProposeFor(t.Context(), root, &pb.InternalRaftRequest{AuthRoleAdd: &pb.AuthRoleAddRequest{Name: fmt.Sprint("role", round)}})
			w.Expect(err).NotTo(HaveOccurred())
			expectSameState()
			for i := range c.members {
				c.stop(i)
			}
			c.start(t, 0, 1, 2)
			from = c.members[(late+1)%3]
			expectSameState()
		}
		_, err := c.members[0].Access.Identify(t.Context(), auth.Credentials{Token: token})
		w.Expect(err).To(MatchError(auth.ErrInvalidAuthToken), "simple tokens do not survive a restart")

		// A lease on a key that only root may write expires under every leader.
		root = from.Access.Root()
		for n := range 3 {
			leads := c.members[n]
			w.Eventually(func() uint64 {
				if leader := c.leader(); leader >= 0 && leader != n {
					c.members[leader].Node.TransferLeader(leads.ID)
				}
				return leads.Node.Leader()
			}, 2*soon, "100ms").Should(Equal(leads.ID))
			_, err := from.LeaseGrant(t.Context(), root, &pb.LeaseGrantRequest{ID: int64(n + 1), TTL: 5})
			w.Expect(err).NotTo(HaveOccurred())
			w.Expect(from.putAs(t.Context(), root, &pb.PutRequest{Key: []byte("z"), Value: []byte("1"), Lease: int64(n + 1)})).To(Succeed())
		}
		for _, m := range c.members {
			w.Eventually(func() string { return m.get(t, "z") }, soon).Should(BeEmpty())
			w.Eventually(func() int { leases, _, _ := m.Leases.List(); return len(leases) }, soon).Should(BeZero())
		}
		expectSameState()
	})
}

// A permission that another member has acknowledged takes effect immediately.
func TestLaggingMemberCatchesUpBeforeDenying(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := newTrio(t, nil)
		c.start(t, 0, 1, 2)
		leads := c.members[c.awaitLeader(t)]
		leads.enableAuth(t)
		behind := c.members[(c.indexOf(leads)+1)%3]
		w.Expect(behind.ReadIndex(t.Context())).To(Succeed())
		for n := range 20 {
			key := []byte(fmt.Sprint("new", n))
			_, err := leads.ProposeFor(t.Context(), leads.Access.Root(), &pb.InternalRaftRequest{AuthRoleGrantPermission: &pb.AuthRoleGrantPermissionRequest{
				Name: "r", Perm: &authpb.Permission{PermType: authpb.Permission_READWRITE, Key: key},
			}})
			w.Expect(err).NotTo(HaveOccurred())
			// The follower may not have applied the grant. The identity has the leader's auth revision.
			who := auth.Identity{User: "u", Revision: leads.Store.Auth.View().Revision()}
			w.Expect(behind.putAs(t.Context(), who, &pb.PutRequest{Key: key})).To(Succeed())
		}
	})
}

// An unauthorized client must not cause disk writes.
func TestDeniedRequestsAreNotProposed(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		m := startReady(t, singleConfig(t))
		m.awaitVersion(t, "3.7.0") // the version is a log entry too
		m.enableAuth(t)
		before := m.Status().Commit
		for range 50 {
			w.Expect(m.putAs(t.Context(), auth.Identity{}, &pb.PutRequest{Key: []byte("a")})).To(MatchError(auth.ErrUserEmpty))
		}
		w.Expect(m.Status().Commit).To(Equal(before))
		// A request that bypasses the first check is rejected when it is applied.
		_, err := m.Proposer.Propose(t.Context(), &pb.InternalRaftRequest{Put: &pb.PutRequest{Key: []byte("a")}})
		w.Expect(err).To(MatchError(auth.ErrUserEmpty))
		w.Expect(m.get(t, "a")).To(BeEmpty())
	})
}

// A member waits for the entry that created a token, but only until the request's deadline.
func TestWaitForAnUnappliedTokenEndsAtTheDeadline(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		m := startReady(t, singleConfig(t))
		m.enableAuth(t)
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
		defer cancel()
		_, err := m.Access.Identify(ctx, auth.Credentials{Token: "abcdefghijklmnop." + strconv.FormatUint(m.Store.Applied.Load()+1_000, 10)})
		w.Expect(err).To(MatchError(auth.ErrInvalidAuthToken))
	})
}

// The password may change between its check and the application of the login entry.
func TestLoginDuringPasswordChanges(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		m := startReady(t, singleConfig(t))
		m.enableAuth(t)
		stop := make(chan struct{})
		changed := make(chan error, 1)
		go func() {
			var err error
			for n := 0; err == nil; n++ {
				select {
				case <-stop:
					changed <- nil
					return
				default:
					err = m.Access.ChangePassword(context.WithoutCancel(t.Context()), m.Access.Root(), &pb.AuthUserChangePasswordRequest{Name: "u", Password: []string{"password of u", "other"}[n%2]})
				}
			}
			changed <- err
		}()
		for range 50 {
			token, err := m.Access.Authenticate(t.Context(), "u", "password of u")
			switch {
			case err == nil:
				w.Expect(token).NotTo(BeEmpty())
			case errors.Is(err, auth.ErrAuthFailed), errors.Is(err, auth.ErrAuthOldRevision):
			default:
				t.Error(err)
			}
		}
		close(stop)
		w.Expect(<-changed).To(Succeed())
	})
}

// CVE-2021-28235: no log level reveals passwords, their hashes or tokens.
//
// This test uses the wall clock: in simulated time, no request is slow enough to be logged.
func TestSecretsStayOutOfTheLog(t *testing.T) {
	t.Parallel()
	w := NewWithT(t)
	core, seen := observer.New(zapcore.DebugLevel)
	cfg := wallClockConfig(t)
	cfg.WarningApplyDuration = 1 // every request is too slow
	m := startWith(t, Options{Config: cfg, Logger: zap.New(core)})
	w.Eventually(m.Ready(), soon).Should(BeClosed())
	m.enableAuth(t)
	_, token := m.login(t, "u")
	w.Expect(m.Access.ChangePassword(t.Context(), m.Access.Root(), &pb.AuthUserChangePasswordRequest{Name: "u", Password: "a newer password"})).To(Succeed())
	_, err := m.Access.Authenticate(t.Context(), "u", "a wrong password")
	w.Expect(err).To(MatchError(auth.ErrAuthFailed))
	_, err = m.Access.Identify(t.Context(), auth.Credentials{Token: token})
	w.Expect(err).To(MatchError(auth.ErrInvalidAuthToken))
	hash, err := m.Store.Auth.View().Password("u")
	w.Expect(err).NotTo(HaveOccurred())
	encoder := zapcore.NewJSONEncoder(zap.NewProductionEncoderConfig())
	lines := 0
	for _, entry := range seen.All() {
		line, err := encoder.EncodeEntry(entry.Entry, entry.Context)
		w.Expect(err).NotTo(HaveOccurred())
		lines++
		for _, secret := range []string{"password of", "newer password", "wrong password", token, strings.Split(token, ".")[0], string(hash), "$2a$"} {
			w.Expect(line.String()).NotTo(ContainSubstring(secret))
		}
	}
	w.Expect(lines).To(BeNumerically(">", 10))
}

// The duration of a failed login does not reveal whether the user exists.
//
// This test uses the wall clock: hashing takes no simulated time. It runs alone, so that other tests do not distort the result.
func TestLoginTimingDoesNotRevealUsers(t *testing.T) {
	w := NewWithT(t)
	cfg := wallClockConfig(t)
	cfg.Security.BcryptCost = 8 // far more than the rest of a login costs
	m := startReady(t, cfg)
	m.enableAuth(t)
	took := map[string][]time.Duration{}
	for range 5 {
		for _, user := range []string{"unknown", "u"} { // in turns, so that a change of load affects both
			started := time.Now()
			_, err := m.Access.Authenticate(t.Context(), user, "wrong")
			took[user] = append(took[user], time.Since(started))
			w.Expect(err).To(MatchError(auth.ErrAuthFailed))
		}
	}
	w.Expect(slices.Min(took["unknown"])).To(BeNumerically(">", slices.Min(took["u"])/10))
}

// The error names the missing file.
func TestMissingJWTKeysFailTheStart(t *testing.T) {
	simulate(t, func(t *testing.T) {
		cfg := singleConfig(t)
		cfg.Security.AuthToken = "jwt,sign-method=ES256,pub-key=/nonexistent/pub,priv-key=/nonexistent/key"
		NewWithT(t).Expect(startError(t, cfg)).To(MatchError(ContainSubstring("/nonexistent/")))
	})
}

// A client that logs in for each request must not create tokens faster than with etcd for long, since they stay for their TTL.
func TestManyTokensEndTheShortcutForKnownPasswords(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w, m := NewWithT(t), startReady(t, singleConfig(t))
		m.enableAuth(t)
		m.Access.MaxCheapTokens = 3
		hash, err := m.Store.Auth.View().Password("root")
		noError(t, err)
		var first string
		for i := range 6 {
			_, token := m.login(t, "root")
			first = cmp.Or(first, token)
			w.Expect(m.Access.Passwords.Forget(hash)).To(Equal(i <= m.Access.MaxCheapTokens), "login %d is remembered", i)
		}
		_, valid := m.tokens.Lookup(t.Context(), first, 0)
		w.Expect(valid).To(BeTrue())
	})
}
