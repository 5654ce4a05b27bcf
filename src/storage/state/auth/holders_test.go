package auth

import (
	"math/rand/v2"
	"testing"

	. "github.com/onsi/gomega"

	"quoin.dev/api/authpb"
	pb "quoin.dev/api/etcdserverpb"
)

// TestDecisionsFollowRandomChanges compares a store with one that has just loaded the same rows, and so has cached nothing.
func TestDecisionsFollowRandomChanges(t *testing.T) {
	w, s, seed := NewWithT(t), fresh(t), rand.Uint64()
	t.Logf("seed %d", seed)
	rng, names := rand.New(rand.NewPCG(seed, 0)), []string{"a", "b", "c"}
	name := func() string { return names[rng.IntN(len(names))] }
	s.must(t, s.AddUser(&pb.AuthUserAddRequest{Name: Root}), s.GrantRole(Root, Root), s.Enable())
	changes := []func() error{
		func() error { return s.AddUser(&pb.AuthUserAddRequest{Name: name()}) },
		func() error { return s.AddRole(name()) },
		func() error { return s.GrantRole(name(), name()) },
		func() error {
			return s.GrantPermission(name(), permission(authpb.Permission_Type(rng.IntN(3)), name(), ""))
		},
		func() error { return s.DeleteUser(name()) },
		func() error { return s.DeleteRole(name()) },
		func() error { return s.RevokeRole(name(), name()) },
		func() error { return s.RevokePermission(name(), []byte(name()), nil) },
		func() error { s.load(t); return nil },
	}
	for range 3000 {
		_ = changes[min(rng.IntN(len(changes)), rng.IntN(len(changes)))]() // a refused change must change nothing
		s.commit()
		loaded := &stored{Store: New(new(book)), b: s.b}
		loaded.load(t)
		access, rest := s.View().Digests()
		wantAccess, wantRest := loaded.View().Digests()
		w.Expect(sums{access, rest, s.View().Bytes()}).To(Equal(sums{wantAccess, wantRest, loaded.View().Bytes()}))
		for _, user := range names {
			roles, _ := s.View().RolesOf(user)
			w.Expect(s.View().Roles()).To(ContainElements(roles))
			for _, key := range names {
				who := Identity{User: user, Certificate: true}
				got, want := s.View().Read(who, []byte(key), nil), loaded.View().Read(who, []byte(key), nil)
				w.Expect(got == nil).To(Equal(want == nil), "%s reads %s", user, key)
			}
		}
	}
}
