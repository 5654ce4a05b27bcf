package kit

import (
	"context"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"quoin.dev/api/authpb"
	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
)

// Users manages the users of a member with authentication enabled. Each user's password is the user name.
type Users struct {
	t    testing.TB
	auth pb.AuthClient
}

// EnableAuth creates root and the given users, who may each read and write one key, and enables authentication.
func EnableAuth(t testing.TB, member grpc.ClientConnInterface, keys map[string]string) *Users {
	t.Helper()
	u := &Users{t, pb.NewAuthClient(member)}
	add := func(name, role string) {
		_, err := u.auth.UserAdd(t.Context(), &pb.AuthUserAddRequest{Name: name, Password: name})
		u.must(err)
		_, err = u.auth.RoleAdd(t.Context(), &pb.AuthRoleAddRequest{Name: role})
		u.must(err)
		_, err = u.auth.UserGrantRole(t.Context(), &pb.AuthUserGrantRoleRequest{User: name, Role: role})
		u.must(err)
	}
	add("root", "root")
	for name, key := range keys {
		add(name, "of-"+name)
		_, err := u.auth.RoleGrantPermission(t.Context(), &pb.AuthRoleGrantPermissionRequest{
			Name: "of-" + name, Perm: &authpb.Permission{PermType: authpb.READWRITE, Key: []byte(key)},
		})
		u.must(err)
	}
	_, err := u.auth.AuthEnable(t.Context(), &pb.AuthEnableRequest{})
	u.must(err)
	return u
}

func (u *Users) must(err error) {
	u.t.Helper()
	if err != nil {
		u.t.Fatal(err)
	}
}

// As logs in as a user and returns a context with the token.
func (u *Users) As(name string) context.Context {
	u.t.Helper()
	r, err := u.auth.Authenticate(u.t.Context(), &pb.AuthenticateRequest{Name: name, Password: name})
	u.must(err)
	return metadata.AppendToOutgoingContext(u.t.Context(), rpctypes.TokenFieldNameGRPC, r.Token)
}

// Delete removes a user, which invalidates the user's tokens.
func (u *Users) Delete(name string) {
	u.t.Helper()
	_, err := u.auth.UserDelete(u.As("root"), &pb.AuthUserDeleteRequest{Name: name})
	u.must(err)
}
