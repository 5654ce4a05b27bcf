package member

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
	"google.golang.org/protobuf/proto"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/storage/state/auth"
)

// passwordFile is a member with --root-password-file.
type passwordFile struct {
	*Member
	t    *testing.T
	logs *observer.ObservedLogs
}

func startWithPasswordFile(t *testing.T) passwordFile {
	cfg := singleConfig(t)
	cfg.Security.RootPasswordFile = filepath.Join(t.TempDir(), "password")
	core, logs := observer.New(zap.InfoLevel)
	m := startWith(t, Options{Config: cfg, Logger: zap.New(core)})
	<-m.Ready()
	return passwordFile{m, t, logs}
}

// write changes the file, and lets the member try to apply it several times.
func (p passwordFile) write(password string) {
	noError(p.t, os.WriteFile(p.Config.Security.RootPasswordFile, []byte(password+"\n"), 0o600))
	time.Sleep(10 * time.Second)
}

func (p passwordFile) accepts(password string) bool {
	_, err := p.Access.Authenticate(soonCtx(p.t), auth.Root, password)
	return err == nil
}

// Another member may have stopped after any of the steps.
func TestPasswordFileCompletesTheSetup(t *testing.T) {
	steps := []*pb.InternalRaftRequest{
		{AuthUserAdd: &pb.AuthUserAddRequest{Name: auth.Root}},
		{AuthRoleAdd: &pb.AuthRoleAddRequest{Name: auth.Root}},
		{AuthUserGrantRole: &pb.AuthUserGrantRoleRequest{User: auth.Root, Role: auth.Root}},
		{AuthEnable: &pb.AuthEnableRequest{}},
	}
	for done, name := range []string{"nothing", "the user", "the role", "the grant", "everything"} {
		runSimulated(t, name, func(t *testing.T) {
			w, p := NewWithT(t), startWithPasswordFile(t)
			for _, step := range steps[:done] {
				w.Expect(p.ProposeFor(soonCtx(t), auth.Identity{}, proto.CloneOf(step))).Error().NotTo(HaveOccurred())
			}
			p.write("secret")
			w.Expect(p.accepts("secret")).To(BeTrue())
			w.Expect(p.Store.Auth.View().Roles()).To(ConsistOf(auth.Root))
		})
	}
}

func TestPasswordFileAppliesOnlyWhenItChanges(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w, p := NewWithT(t), startWithPasswordFile(t)
		p.write("first")
		change := &pb.AuthUserChangePasswordRequest{Name: auth.Root, Password: "second"}
		noError(t, p.Access.ChangePassword(soonCtx(t), p.Access.Root(), change)) // as a member with a newer file does
		revision := p.Store.Auth.View().Revision()
		p.write("first")
		p.write("second")
		w.Expect(p.Store.Auth.View().Revision()).To(Equal(revision), "a change would revoke root's tokens")

		longest := strings.Repeat("x", 72)
		p.write(longest)
		w.Expect(p.accepts(longest)).To(BeTrue())
		warnings := func() int { return p.logs.FilterMessageSnippet("failed to apply --root-password-file").Len() }
		w.Expect(warnings()).To(BeZero())
		p.write("y" + longest)
		w.Expect(p.accepts(longest)).To(BeTrue())
		w.Expect(warnings()).To(Equal(1))
	})
}
