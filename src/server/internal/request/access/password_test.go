package access

import (
	"encoding/base64"
	"strings"
	"testing"

	. "github.com/onsi/gomega"
	"golang.org/x/crypto/bcrypt"

	"quoin.dev/api/authpb"
	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/storage/state/auth"
	"quoin.dev/storage/state/legacy"
)

var etcd34 = legacy.Dialect{Cluster: func() string { return legacy.Etcd34 }, EtcdPeers: func() []string { return nil }}

// matches reports whether a hash in a log entry is that of password.
func matches(hashed, password string) bool {
	hash, err := base64.StdEncoding.DecodeString(hashed)
	return err == nil && bcrypt.CompareHashAndPassword(hash, []byte(password)) == nil
}

func TestLoginStopsAtItsFirstFailure(t *testing.T) {
	steps := []string{"read", "secret", "propose", "assign"}
	for secret, token := range map[string]string{"secret": "alice@4:secret.1", "": "alice@4:.0"} {
		w, m := NewWithT(t), newMember(t)
		m.secret = secret
		w.Expect(m.Authenticate(t.Context(), "alice", "right")).To(Equal(token))
		w.Expect(m.calls).To(Equal(steps))
		w.Expect(m.entries[0].String()).NotTo(ContainSubstring("right"), "CVE-2021-28235")
		for i, step := range steps {
			m.calls = nil
			m.fail(step)
			w.Expect(m.Authenticate(t.Context(), "alice", "right")).Error().To(MatchError(errInjected), step)
			w.Expect(m.calls).To(Equal(steps[:i+1]))
		}
	}
}

func TestRefusedLoginStaysOutOfTheLog(t *testing.T) {
	w, m := NewWithT(t), newMember(t)
	w.Expect(m.Users.AddUser(&pb.AuthUserAddRequest{Name: "cert", Options: &authpb.UserAddOptions{NoPassword: true}})).To(Succeed())
	for user, want := range map[string]error{"alice": auth.ErrAuthFailed, "unknown": auth.ErrAuthFailed, "cert": auth.ErrNoPasswordUser} {
		w.Expect(m.Authenticate(t.Context(), user, "wrong")).Error().To(MatchError(want), user)
	}
	m.Users.Disable()
	w.Expect(m.Authenticate(t.Context(), "alice", "right")).Error().To(MatchError(auth.ErrAuthNotEnabled))
	w.Expect(m.entries).To(BeEmpty())
}

func TestLoginIsCheckedAgainIfThePasswordChanges(t *testing.T) {
	login := func(changes int, password string) (attempts int, err error) {
		m := newMember(t)
		m.on("propose", changes, func() error {
			return m.Users.ChangePassword(&pb.AuthUserChangePasswordRequest{Name: "alice", HashedPassword: m.hash(t, password)})
		})
		_, err = m.Authenticate(t.Context(), "alice", "right")
		return len(m.entries), err
	}
	w := NewWithT(t)
	_, err := login(1, "another")
	w.Expect(err).To(MatchError(auth.ErrAuthFailed))
	w.Expect(login(maxLogins-1, "right")).To(Equal(maxLogins))
	_, err = login(maxLogins, "right")
	w.Expect(err).To(MatchError(auth.ErrAuthOldRevision))
}

func TestLoginsNeedBcryptBeyondMaxCheapTokens(t *testing.T) {
	for tokens, cheap := range map[int]bool{10: true, 11: false} {
		w, m := NewWithT(t), newMember(t)
		m.MaxCheapTokens, m.tokens = 10, tokens
		w.Expect(m.Authenticate(t.Context(), "alice", "right")).NotTo(BeEmpty())
		hash, err := m.Users.View().Password("alice")
		w.Expect(err).NotTo(HaveOccurred())
		w.Expect(m.Passwords.Forget(hash)).To(Equal(cheap), "%d tokens", tokens)
	}
}

func TestNewUsersPasswordEntersTheLogOnlyForEtcd34(t *testing.T) {
	w, m := NewWithT(t), newMember(t)
	add := func(name string, noPassword bool) *pb.AuthUserAddRequest {
		options := &authpb.UserAddOptions{NoPassword: noPassword}
		r := &pb.AuthUserAddRequest{Name: name, Password: "new", HashedPassword: "eA==", Options: options}
		w.Expect(m.AddUser(t.Context(), m.Root(), r)).To(Succeed())
		return m.entries[len(m.entries)-1].AuthUserAdd
	}
	r := add("a", false)
	w.Expect([]any{r.Name, r.Password, matches(r.HashedPassword, "new")}).To(Equal([]any{"a", "", true}))
	m.Dialect = etcd34
	r = add("b", false)
	w.Expect([]any{r.Password, matches(r.HashedPassword, "new")}).To(Equal([]any{"new", true}))
	r = add("c", true)
	w.Expect([]any{r.Password, r.HashedPassword, r.Options.NoPassword}).To(Equal([]any{"", "", true}))
}

func TestChangePasswordPrefersThePasswordToTheHash(t *testing.T) {
	const supplied = "eA=="
	w, m := NewWithT(t), newMember(t)
	change := func(password string) *pb.AuthUserChangePasswordRequest {
		r := &pb.AuthUserChangePasswordRequest{Name: "alice", Password: password, HashedPassword: supplied}
		w.Expect(m.ChangePassword(t.Context(), m.Root(), r)).To(Succeed())
		return m.entries[len(m.entries)-1].AuthUserChangePassword
	}
	r := change("new")
	w.Expect([]any{r.Password, matches(r.HashedPassword, "new")}).To(Equal([]any{"", true}))
	r = change("")
	w.Expect([]string{r.Password, r.HashedPassword}).To(Equal([]string{"", supplied}))
	m.Dialect = etcd34
	r = change("new")
	w.Expect([]any{r.Password, matches(r.HashedPassword, "new")}).To(Equal([]any{"new", true}))
	r = change("")
	w.Expect(r.Password).NotTo(BeEmpty(), "etcd 3.4 would accept an empty password at login")
	w.Expect(r.HashedPassword).To(BeEmpty(), "etcd 3.4 would ignore the hash")
}

func TestPermissionIsCheckedBeforeAPasswordIsHashed(t *testing.T) {
	w, m, tooLong := NewWithT(t), newMember(t), strings.Repeat("p", 73)
	for user, want := range map[string]error{"alice": auth.ErrPermissionDenied, auth.Root: bcrypt.ErrPasswordTooLong} {
		w.Expect(m.AddUser(t.Context(), m.user(user), &pb.AuthUserAddRequest{Name: "new", Password: tooLong})).To(MatchError(want))
		change := &pb.AuthUserChangePasswordRequest{Name: "alice", Password: tooLong}
		w.Expect(m.ChangePassword(t.Context(), m.user(user), change)).To(MatchError(want))
	}
	w.Expect(m.entries).To(BeEmpty())
}

func TestFailedProposalFailsAChangeOfUsers(t *testing.T) {
	w, m := NewWithT(t), newMember(t)
	w.Expect(m.AddUser(t.Context(), m.Root(), &pb.AuthUserAddRequest{Name: "alice"})).To(MatchError(auth.ErrUserAlreadyExist))
	w.Expect(m.ChangePassword(t.Context(), m.Root(), &pb.AuthUserChangePasswordRequest{Name: "bob"})).To(MatchError(auth.ErrUserNotFound))
}
