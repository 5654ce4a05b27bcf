package auth

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"testing"

	"quoin.dev/api/authpb"
)

func TestUnionOfRolesAllowsWhatTheirMergedPermissionsDo(t *testing.T) {
	r, keys := rand.New(rand.NewPCG(1, 2)), append(shortKeys(), openEnd)
	anyKey := func() []byte { return []byte(keys[r.IntN(len(keys))]) }
	for range 300 {
		var roles []*authpb.Role
		var union access
		for range r.IntN(5) {
			role := new(authpb.Role)
			for range r.IntN(4) {
				role.KeyPermission = append(role.KeyPermission, &authpb.Permission{Key: anyKey(), RangeEnd: anyKey()})
			}
			roles, union = append(roles, role), append(union, new(grantsOf([]*authpb.Role{role})))
		}
		merged := grantsOf(roles).read
		for range 200 {
			key, end := anyKey(), anyKey()
			if got, want := union.contains(readable, key, end), merged.contains(key, end); got != want {
				t.Fatalf("%v contains [%q, %q): got %t, want %t", roles, key, end, got, want)
			}
		}
	}
}

func TestUsersShareTheGrantsOfALargeRole(t *testing.T) {
	const users, permissions = 200, 3000
	large := &authpb.Role{Name: []byte("large")}
	for i := range permissions {
		large.KeyPermission = append(large.KeyPermission, &authpb.Permission{Key: fmt.Appendf(nil, "k%04d", i)})
	}
	v := &View{enabled: true, revision: 1, users: newTable(sumUser), roles: newTable(sumRole)}
	v.roles.set("large", large)
	for i := range users {
		name := fmt.Sprint("u", i)
		v.roles.set(name, &authpb.Role{KeyPermission: []*authpb.Permission{{Key: []byte(name)}}})
		v.users.set(name, newUser(&authpb.User{Roles: []string{"large", name}}, 1))
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for i := range users {
		who := Identity{User: fmt.Sprint("u", i), Revision: 1}
		if v.Read(who, []byte("k0001"), nil) != nil || v.Read(who, []byte(who.User), nil) != nil || v.Read(who, []byte("x"), nil) == nil {
			t.Fatalf("%s does not have the permissions of its two roles", who.User)
		}
	}
	runtime.ReadMemStats(&after)
	if bytes := after.TotalAlloc - before.TotalAlloc; bytes > users*permissions*4 {
		t.Errorf("the first reads allocated %d bytes", bytes)
	}
}
