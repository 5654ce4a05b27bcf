package command

import (
	"context"
	"os"
	"testing"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/pkg/testkit"
)

func (m *fakeMember) Authenticate(_ context.Context, r *pb.AuthenticateRequest) (*pb.AuthenticateResponse, error) {
	if r.Name != "root" || r.Password != m.password.Load() {
		return nil, rpctypes.ErrGRPCAuthFailed
	}
	m.logins.Add(1)
	return &pb.AuthenticateResponse{Token: "token"}, nil
}

func TestPasswordFileIsRereadAfterAFailure(t *testing.T) {
	s := newSite(t)
	file := s.fresh()
	s.env["ETCDCTL_USER"], s.env["ETCDCTL_PASSWORD_FILE"] = "root", file
	s.expect(2, file, "once")

	s.password.Store("old")
	must(0, os.WriteFile(file, []byte("old\n"), 0o600))
	s.run()
	s.putEach("a")
	s.await(reaches(2))

	s.password.Store("new")
	must(0, os.WriteFile(file, []byte("new\n"), 0o600))
	s.crashAt.Store(3) // only a new session gets past this revision
	s.putEach("b", "c")
	testkit.WaitFor(s.t, "a login with the new password", func() bool { return s.logins.Load() > 1 })
	s.crashAt.Store(0)
	s.await(reaches(4))
}
