package auth

import (
	"testing"

	"quoin.dev/api/authpb"

	"quoin.dev/storage/schema"
)

func TestDigests(t *testing.T) {
	read, write := &authpb.Permission{Key: []byte("k")}, &authpb.Permission{Key: []byte("k"), RangeEnd: []byte("l"), PermType: authpb.Permission_WRITE}
	digest := func(enabled bool, password string, permissions ...*authpb.Permission) uint64 {
		access, _ := (&View{
			enabled: enabled, revision: uint64(len(password)),
			users: tableOf(sumUser, map[string]*user{"u": newUser(&authpb.User{Name: []byte("u"), Password: []byte(password)}, firstRevision)}),
			roles: tableOf(sumRole, map[string]*authpb.Role{"r": {Name: []byte("r"), KeyPermission: permissions}}),
		}).Digests()
		return uint64(access)
	}
	want := digest(true, "salt", read, write)
	if digest(true, "another salt", write, read, read) != want {
		t.Error("the digest depends on what differs between healthy etcd members")
	}
	if digest(false, "salt", read, write) == want || digest(true, "salt", read) == want {
		t.Error("the digest misses the enabled flag or a permission")
	}
}

// Members of different releases compare their digests, so the elements of the sums must not change.
func TestDigestsCoverEveryRowOnce(t *testing.T) {
	u, r, s, k := []byte("u"), []byte("r"), []byte("s"), []byte("k")
	read, write := permission(authpb.Permission_READ, "k", ""), permission(authpb.Permission_WRITE, "k", "l")
	access, rest := (&View{
		enabled: true, revision: 9,
		users: tableOf(sumUser, map[string]*user{"u": newUser(&authpb.User{Name: u, Password: []byte("hash"), Roles: []string{"r"}}, firstRevision)}),
		roles: tableOf(sumRole, map[string]*authpb.Role{
			"r": {Name: r, KeyPermission: []*authpb.Permission{read, write, read}},
			"s": {Name: s, KeyPermission: []*authpb.Permission{read}},
		}),
	}).Digests()
	wantAccess := schema.SumOf('e', 0) + schema.SumOf('u', 0, u) + schema.SumOf('g', 0, u, r) +
		schema.SumOf('r', 0, r) + schema.SumOf('k', 0, r, k, nil) + schema.SumOf('k', 1, r, k, []byte("l")) +
		schema.SumOf('r', 0, s) + schema.SumOf('k', 0, s, k, nil)
	wantRest := schema.SumOf('v', 9) + schema.SumOf('p', 0, u, []byte("hash"))
	if access != wantAccess || rest != wantRest {
		t.Errorf("digests %x and %x, want %x and %x", access, rest, wantAccess, wantRest)
	}
}
