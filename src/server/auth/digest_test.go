package auth

import (
	"testing"

	"quoin.dev/api/authpb"
)

func TestDigests(t *testing.T) {
	read, write := &authpb.Permission{Key: []byte("k")}, &authpb.Permission{Key: []byte("k"), RangeEnd: []byte("l"), PermType: authpb.Permission_WRITE}
	digest := func(enabled bool, password string, permissions ...*authpb.Permission) uint64 {
		access, _ := (&View{
			enabled: enabled, revision: uint64(len(password)),
			users: map[string]*user{"u": newUser(&authpb.User{Name: []byte("u"), Password: []byte(password)})},
			roles: map[string]*authpb.Role{"r": {Name: []byte("r"), KeyPermission: permissions}},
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
