package access

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"
	"golang.org/x/crypto/bcrypt"

	"quoin.dev/api/authpb"
	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/config"
	"quoin.dev/server/token"
	"quoin.dev/storage/backend"
	"quoin.dev/storage/state/apply"
	"quoin.dev/storage/state/auth"
)

const (
	enabled = "enabled authentication with --root-password-file"
	changed = "changed root's password to that in --root-password-file"
	failed  = "failed to apply --root-password-file; retrying"

	attemptTimeout = time.Minute
)

// rootMember runs a Keeper on virtual time, and applies its proposals at once.
type rootMember struct {
	Proposer
	RootKeeper
	t     *testing.T
	users *auth.Store
	lines *observer.ObservedLogs
	stop  context.CancelFunc

	hanging bool            // read indexes wait until their context ends
	attempt context.Context // of the last read index

	mu      sync.Mutex // guards what follows
	events  []string   // read indexes, proposals and log messages, in order
	failing string     // the event that fails
}

// The database has no rows, and discards what is written.

func (*rootMember) Put(backend.Bucket, []byte, []byte)                                 {}
func (*rootMember) Delete(backend.Bucket, []byte)                                      {}
func (*rootMember) Get(backend.Bucket, []byte) []byte                                  { return nil }
func (*rootMember) Scan(backend.Bucket, []byte, []byte, func(_, _ []byte) error) error { return nil }

func (m *rootMember) record(event string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.events = append(m.events, event)
	if event == m.failing {
		return errors.New("injected failure")
	}
	return nil
}

func (m *rootMember) fail(event string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.failing = event
}

func (m *rootMember) Wait(ctx context.Context) error {
	m.attempt = ctx
	err := m.record("read")
	if m.hanging {
		<-ctx.Done()
		return ctx.Err()
	}
	return err
}

func (m *rootMember) ProposeIn(_ context.Context, _ uint64, _ auth.Identity, r *pb.InternalRaftRequest) (apply.Result, error) {
	event, change := "enable", m.users.Enable
	switch {
	case r.AuthUserAdd != nil:
		event, change = "add user", func() error { return m.users.AddUser(r.AuthUserAdd) }
	case r.AuthUserChangePassword != nil:
		event, change = "change password", func() error { return m.users.ChangePassword(r.AuthUserChangePassword) }
	case r.AuthUserDelete != nil:
		event, change = "delete user", func() error { return m.users.DeleteUser(r.AuthUserDelete.Name) }
	case r.AuthRoleAdd != nil:
		event, change = "add role", func() error { return m.users.AddRole(r.AuthRoleAdd.Name) }
	case r.AuthUserGrantRole != nil:
		event, change = "grant role", func() error { return m.users.GrantRole(r.AuthUserGrantRole.User, r.AuthUserGrantRole.Role) }
	}
	if err := m.record(event); err != nil {
		return apply.Result{}, err
	}
	return apply.Result{}, change()
}

// newRootMember returns a member without users, whose file has the password "first".
func newRootMember(t *testing.T) *rootMember {
	w := NewWithT(t)
	tokens, err := token.New(token.Options{}, token.Env{})
	w.Expect(err).NotTo(HaveOccurred())
	core, lines := observer.New(zap.InfoLevel)
	m := &rootMember{t: t, users: auth.New(tokens), lines: lines}
	w.Expect(m.users.Load(m, m)).To(Succeed())
	passwords := auth.NewPasswords(bcrypt.MinCost)
	m.RootKeeper = RootKeeper{
		Path: filepath.Join(t.TempDir(), "password"), Timeout: attemptTimeout,
		Guard:  &Guard{Config: config.Default(), Users: m.users, Passwords: passwords, Reads: m, Proposer: m},
		Logger: zap.New(core, zap.Hooks(func(e zapcore.Entry) error { return m.record(e.Message) })),
	}
	m.write("first")
	return m
}

func (m *rootMember) write(password string) {
	NewWithT(m.t).Expect(os.WriteFile(m.Path, []byte(password+"\n"), 0o600)).To(Succeed())
}

// start runs the Keeper, and returns the events of its first attempt.
func (m *rootMember) start() []string {
	ctx, cancel := context.WithCancel(m.t.Context())
	m.stop = cancel
	go m.Run(ctx)
	return m.after(0)
}

// after returns the events until d from now.
func (m *rootMember) after(d time.Duration) (events []string) {
	time.Sleep(d)
	synctest.Wait()
	m.mu.Lock()
	defer m.mu.Unlock()
	events, m.events = m.events, nil
	return events
}

func (m *rootMember) setPassword(password string) error {
	hash, err := m.Guard.Passwords.Hash(m.t.Context(), password)
	return errors.Join(err, m.users.ChangePassword(&pb.AuthUserChangePasswordRequest{Name: auth.Root, HashedPassword: hash}))
}

// login checks root's password.
func (m *rootMember) login(password string) error {
	hash, err := m.users.View().Password(auth.Root)
	return errors.Join(err, bcrypt.CompareHashAndPassword(hash, []byte(password)))
}

func TestReadAcceptsWhatBcryptCanHash(t *testing.T) {
	w, m, longest := NewWithT(t), newRootMember(t), strings.Repeat("p", maxPasswordBytes)
	m.write(longest)
	w.Expect(ReadRootPassword(m.Path)).To(Equal(longest))
	m.write(longest + "p")
	w.Expect(ReadRootPassword(m.Path)).Error().To(MatchError("the password in " + m.Path + " is longer than 72 bytes"))
	w.Expect(ReadRootPassword(m.Path + ".missing")).Error().To(MatchError(fs.ErrNotExist))
}

func TestOnlyTheMissingStepsAreTaken(t *testing.T) {
	for done, want := range [][]string{
		{"read", "add user", "add role", "grant role", "enable", enabled},
		{"read", "change password", "add role", "grant role", "enable", enabled},
		{"read", "change password", "grant role", "enable", enabled},
		{"read", "change password", "enable", enabled},
		{"read", "change password", changed},
		{"read"}, // a change would revoke root's tokens
	} {
		synctest.Test(t, func(t *testing.T) {
			w, m := NewWithT(t), newRootMember(t)
			for _, step := range []func() error{
				func() error { return m.users.AddUser(&pb.AuthUserAddRequest{Name: auth.Root}) },
				func() error { return m.users.AddRole(auth.Root) },
				func() error { return m.users.GrantRole(auth.Root, auth.Root) },
				m.users.Enable,
				func() error { return m.setPassword("first") },
			}[:done] {
				w.Expect(step()).To(Succeed())
			}
			w.Expect(m.start()).To(Equal(want))
			w.Expect(m.attempt.Err()).To(MatchError(context.Canceled), "the timer of the attempt is released")
			w.Expect(m.login("first")).To(Succeed())
			w.Expect(m.after(time.Minute)).To(BeEmpty())
		})
	}
}

func TestFailedStepEndsTheAttempt(t *testing.T) {
	steps := []string{"read", "add user", "add role", "grant role", "enable"}
	for i, step := range steps {
		synctest.Test(t, func(t *testing.T) {
			w, m := NewWithT(t), newRootMember(t)
			m.fail(step)
			w.Expect(m.start()).To(Equal(steps[:i+1]))
			m.fail("")
			w.Expect(m.after(interval)).To(ContainElement(enabled))
			w.Expect(m.login("first")).To(Succeed())
		})
	}
}

func TestFileIsAppliedAgainOnlyWhenItChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, m := NewWithT(t), newRootMember(t)
		m.start()
		w.Expect(m.setPassword("from another member")).To(Succeed())
		w.Expect(m.after(time.Minute)).To(BeEmpty())
		m.write("second")
		m.fail("change password")
		w.Expect(m.after(interval)).To(Equal([]string{"read", "change password"}))
		m.fail("")
		w.Expect(m.after(interval)).To(Equal([]string{"read", "change password", changed}))
		w.Expect(m.login("second")).To(Succeed())
	})
}

func TestEachSeriesOfFailuresIsLoggedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, m := NewWithT(t), newRootMember(t)
		m.start()
		for range 2 {
			m.write("")
			w.Expect(m.after((quietFailures - 1) * interval)).To(BeEmpty())
			w.Expect(m.after(interval)).To(Equal([]string{failed}))
			w.Expect(m.after(time.Minute)).To(BeEmpty())
			m.write("first")
			w.Expect(m.after(interval)).To(BeEmpty(), "this password is applied already")
		}
	})
}

func TestAttemptsTimeOutAndAShutdownIsNoFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, m := NewWithT(t), newRootMember(t)
		m.hanging = true
		m.start()
		w.Expect(m.after((quietFailures - 1) * (attemptTimeout + interval))).To(Equal(slices.Repeat([]string{"read"}, quietFailures-1)))
		m.stop()
		w.Expect(m.after(time.Hour)).To(BeEmpty())
	})
}

func (m *rootMember) addRootWithoutPassword() error {
	root := &pb.AuthUserAddRequest{Name: auth.Root, Options: &authpb.UserAddOptions{NoPassword: true}}
	return errors.Join(m.users.AddUser(root), m.users.GrantRole(auth.Root, auth.Root))
}

func TestRootWithoutAPasswordIsReplacedBeforeAuthenticationIsEnabled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, m := NewWithT(t), newRootMember(t)
		w.Expect(m.addRootWithoutPassword()).To(Succeed())
		m.fail("delete user")
		w.Expect(m.start()).To(Equal([]string{"read", "delete user"}))
		m.fail("")
		w.Expect(m.after(interval)).To(Equal([]string{"read", "delete user", "add user", "add role", "grant role", "enable", enabled}))
		w.Expect(m.login("first")).To(Succeed())
	})
}

func TestRootWithoutAPasswordIsReportedOnceAuthenticationIsEnabled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, m := NewWithT(t), newRootMember(t)
		w.Expect(errors.Join(m.addRootWithoutPassword(), m.users.Enable())).To(Succeed())
		m.start()
		w.Expect(m.after(time.Minute)).To(HaveEach(BeElementOf("read", failed)))
		w.Expect(m.lines.All()).To(HaveLen(1))
		w.Expect(m.lines.All()[0].ContextMap()["error"]).To(HavePrefix("root was created without a password, and cannot get one"))
	})
}

func TestReadRefusesWhatCannotBeReadAgain(t *testing.T) {
	NewWithT(t).Expect(ReadRootPassword(os.DevNull)).Error().To(MatchError(ContainSubstring("is not a regular file")))
}

func TestFileInAnotherEncodingDoesNotLockRootOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, m := NewWithT(t), newRootMember(t)
		m.write("p\xe4ss")
		w.Expect(m.start()).To(BeEmpty())
		w.Expect(os.WriteFile(m.Path, []byte("\xff\xfep\x00\xe4\x00\r\x00\n\x00"), 0o600)).To(Succeed()) // UTF-16
		w.Expect(m.after(interval)).To(ContainElement(enabled))
		w.Expect(m.login("p\u00e4")).To(Succeed())
		m.write("p\xe4ss")
		w.Expect(m.after(time.Minute)).To(Equal([]string{failed}))
		w.Expect(m.login("p\u00e4")).To(Succeed())
	})
}

func TestSpacesAroundThePasswordAreKeptAndReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, m := NewWithT(t), newRootMember(t)
		m.write("first  ")
		w.Expect(m.start()).To(ContainElement(ContainSubstring("spaces around a credential")))
		w.Expect(m.login("first  ")).To(Succeed())
		w.Expect(m.after(time.Minute)).To(BeEmpty())
	})
}
