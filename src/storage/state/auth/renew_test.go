package auth

import (
	"testing"

	. "github.com/onsi/gomega"

	pb "quoin.dev/api/etcdserverpb"
)

func TestCredentialsLastAsLongAsThePassword(t *testing.T) {
	changePassword := func(s *Store) error {
		return s.ChangePassword(&pb.AuthUserChangePasswordRequest{Name: "u", HashedPassword: "bmV3"})
	}
	recreate := func(s *Store) error {
		if err := s.DeleteUser("u"); err != nil {
			return err
		}
		return s.AddUser(newUserRequest("u"))
	}
	for name, c := range map[string]struct {
		change func(*Store) error
		valid  bool
	}{
		"another user added": {func(s *Store) error { return s.AddUser(newUserRequest("other")) }, true},
		"role revoked":       {func(s *Store) error { return s.RevokeRole("u", "r") }, true},
		"password changed":   {changePassword, false},
		"user deleted":       {func(s *Store) error { return s.DeleteUser("u") }, false},
		"user recreated":     {recreate, false},
	} {
		t.Run(name, func(t *testing.T) {
			w, s := NewWithT(t), fresh(t)
			s.withReader(t)
			who := Identity{User: "u", Revision: s.View().Revision()}
			s.must(t, c.change(s.Store))
			w.Expect(s.View().Current(who) == nil).To(Equal(c.valid))
			w.Expect(s.View().Current(Identity{User: "u", Certificate: true})).To(Succeed())
			w.Expect(s.View().MayBeCurrent(who)).To(BeFalse())
			s.load(t)
			w.Expect(s.View().Current(who) == nil).To(Equal(c.valid), "after a snapshot")
			s.Store = New(s.book)
			s.load(t)
			w.Expect(s.View().Current(who)).To(MatchError(ErrAuthOldRevision), "a restarted member cannot tell what has changed")
		})
	}
}
