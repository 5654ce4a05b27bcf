package rpc

import (
	"strings"
	"testing"
	"testing/synctest"

	. "github.com/onsi/gomega"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"

	"quoin.dev/server/config"
	"quoin.dev/server/member"
	"quoin.dev/storage/state/auth"
)

func TestUsersAndRolesAreListedAsTheyWereChanged(t *testing.T) {
	simulate(t, func(t *testing.T, w *WithT, s *served) {
		g := s.guard(t)
		a, ctx := pb.NewAuthClient(s.conn), g.as(t, root)
		revision, _ := s.m.Store.Revision()
		current := HaveField("Header.Revision", revision)
		w.Expect(a.UserList(ctx, &pb.AuthUserListRequest{})).To(And(current, HaveField("Users", ConsistOf(bare, limited, root))))
		w.Expect(a.RoleList(ctx, &pb.AuthRoleListRequest{})).To(And(current, HaveField("Roles", ContainElement("some"))))
		w.Expect(a.UserGet(ctx, &pb.AuthUserGetRequest{Name: limited})).To(And(current, HaveField("Roles", ConsistOf("some"))))
		w.Expect(a.RoleGet(ctx, &pb.AuthRoleGetRequest{Role: "some"})).To(And(current, HaveField("Perm", HaveLen(3))))

		w.Expect(a.RoleDelete(ctx, &pb.AuthRoleDeleteRequest{Role: "some"})).To(current)
		w.Expect(a.UserDelete(ctx, &pb.AuthUserDeleteRequest{Name: bare})).To(current)
		w.Expect(a.UserGet(ctx, &pb.AuthUserGetRequest{Name: limited})).To(HaveField("Roles", BeEmpty()))
		w.Expect(a.UserGet(ctx, &pb.AuthUserGetRequest{Name: bare})).Error().To(MatchError(rpctypes.ErrGRPCUserNotFound))
		w.Expect(a.RoleGet(ctx, &pb.AuthRoleGetRequest{Role: "some"})).Error().To(MatchError(rpctypes.ErrGRPCRoleNotFound))
	})
}

func TestOverlongNamesNeverReachTheLog(t *testing.T) {
	simulate(t, func(t *testing.T, w *WithT, s *served) {
		a, longest := pb.NewAuthClient(s.conn), strings.Repeat("n", auth.MaxNameBytes)
		w.Expect(a.UserAdd(t.Context(), &pb.AuthUserAddRequest{Name: longest, Password: "p"})).Error().To(Succeed())
		w.Expect(a.RoleAdd(t.Context(), &pb.AuthRoleAddRequest{Name: longest})).Error().To(Succeed())
		synctest.Wait()
		commit, tooLong := s.m.Status().Commit, MatchError(toWire(auth.ErrNameTooLong))
		w.Expect(a.UserAdd(t.Context(), &pb.AuthUserAddRequest{Name: longest + "n", Password: "p"})).Error().To(tooLong)
		w.Expect(a.RoleAdd(t.Context(), &pb.AuthRoleAddRequest{Name: longest + "n"})).Error().To(tooLong)
		w.Expect(s.m.Status().Commit).To(Equal(commit))
	})
}

// etcd's client closes a watch if the login before it times out.
func TestLoginWithoutAQuorumKeepsTheWatchesOfEtcdClients(t *testing.T) {
	noRedirects := func(cfg *config.Config) { cfg.Features = config.Features{config.FeatureRedirectClients: false} }
	alone := func(adapt func(*config.Config)) func(*testing.T) *member.Member {
		return func(t *testing.T) *member.Member {
			s := &served{m: readyMember(t, adapt)}
			s.loseQuorum(t)
			return s.m
		}
	}
	for name, c := range map[string]struct {
		start func(*testing.T) *member.Member
		want  error
	}{
		"with redirects":    {alone(nil), rpctypes.ErrGRPCAuthNotEnabled},
		"without redirects": {alone(noRedirects), rpctypes.ErrGRPCTimeout},
	} {
		synctest.Test(t, func(t *testing.T) {
			w, users, login := NewWithT(t), &authServer{identity: identity{m: c.start(t)}}, &pb.AuthenticateRequest{Name: root}
			w.Expect(users.Authenticate(fromEtcdClient(t.Context()), login)).Error().To(MatchError(c.want), name)
			w.Expect(users.Authenticate(t.Context(), login)).Error().To(MatchError(rpctypes.ErrGRPCTimeout), "%s, another client", name)
		})
	}
}
