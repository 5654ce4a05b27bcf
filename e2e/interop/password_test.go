package interop

import (
	"encoding/base64"
	"fmt"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"quoin.dev/quoin/e2e/interop/lab"
)

// TestHashedPassword sets passwords through the field hashedPassword. Every response, and every later login, must be the same as on etcd.
func TestHashedPassword(t *testing.T) {
	t.Parallel()
	want, got := setHashedPasswords(t, lab.Etcd), setHashedPasswords(t, lab.Subject(t))
	for i := range want {
		if want[i] != got[i] {
			t.Errorf("etcd: %s\nhere: %s", want[i], got[i])
		}
	}
}

func setHashedPasswords(t *testing.T, kind lab.Kind) []string {
	member := lab.StartOne(t, kind, "--bcrypt-cost=4")
	furnishAuth(t, member)
	root, anonymous := pb.NewAuthClient(member.ConnAs(t, login("root"))), pb.NewAuthClient(member.Conn(t))
	m := &minutes{}
	tryLogins := func(user string) {
		for _, password := range []string{"old", "plain", "hashed", ""} {
			_, err := anonymous.Authenticate(deadline(t), &pb.AuthenticateRequest{Name: user, Password: password})
			m.note(fmt.Sprintf("%s logs in with %q", user, password), err)
		}
	}
	hash := base64.StdEncoding.EncodeToString([]byte("$2a$04$abcdefghijklmnopqrstuu369LYjJlegQeGD0CWsjs58fASePKjWq")) // of "hashed"
	for _, c := range []struct {
		user, password, hash string
		through              pb.AuthClient
	}{
		{"hash-only", "", hash, root},
		{"both", "plain", hash, root},
		{"neither", "", "", root},
		{"not-base64", "", "?", root},
		{"not-bcrypt", "", "eA==", root},
		{"not-by-root", "", hash, pb.NewAuthClient(member.ConnAs(t, login("alice")))},
	} {
		must[*pb.AuthUserAddResponse](t)(root.UserAdd(deadline(t), &pb.AuthUserAddRequest{Name: c.user, Password: "old"}))
		_, err := c.through.UserChangePassword(deadline(t), &pb.AuthUserChangePasswordRequest{Name: c.user, Password: c.password, HashedPassword: c.hash})
		m.note("change the password of "+c.user, err)
		tryLogins(c.user)

		_, err = c.through.UserAdd(deadline(t), &pb.AuthUserAddRequest{Name: "new-" + c.user, Password: c.password, HashedPassword: c.hash})
		m.note("add new-"+c.user, err)
		tryLogins("new-" + c.user)
	}
	return m.lines
}
