package workload

import (
	"fmt"

	"quoin.dev/api/authpb"
	pb "quoin.dev/api/etcdserverpb"
)

// admin is the root client of the auth workload. It grants and revokes roles and permissions.
type admin struct {
	*client
	users int
	// knownPassword is the last known password of passwordUser.
	knownPassword string
	revoked       []revokedClient // indexed by user
}

func (a *admin) step() {
	user := a.random.IntN(a.users)
	switch n := a.random.IntN(20); {
	case n < 4:
		_ = a.grantRole(user)
	case n < 8:
		a.grantAndRevoke(user, sharedPrefix, func() error { return a.grantRole(user) }, func() error { return a.revokeRole(user) })
	case n < 11:
		_ = a.grantPermission(user, authpb.Permission_Type(a.random.IntN(3)), a.foreignPrefix(user))
	case n < 13:
		prefix := a.foreignPrefix(user)
		grant := func() error { return a.grantPermission(user, authpb.Permission_READWRITE, prefix) }
		a.grantAndRevoke(user, prefix, grant, func() error { return a.revokePermission(user, prefix) })
	case n < 15:
		a.changeTemporary()
	case n < 16:
		a.changePassword()
	case n < 17:
		_, _ = call(a.client, (*client).auth, pb.AuthClient.UserGet, &pb.AuthUserGetRequest{Name: userName(user)})
	case n < 18:
		_, _ = call(a.client, (*client).auth, pb.AuthClient.RoleGet, &pb.AuthRoleGetRequest{Role: roleName(user)})
	case n < 19:
		_, _ = call(a.client, (*client).auth, pb.AuthClient.UserList, &pb.AuthUserListRequest{})
	default:
		_, _ = a.read(prefixRequest(authPrefix))
	}
}

// foreignPrefix returns the prefix of the user after the next one. A user can access it only while root grants permission.
func (a *admin) foreignPrefix(user int) string { return userPrefix((user + 2) % a.users) }

// changeTemporary adds or deletes a temporary role or user.
func (a *admin) changeTemporary() {
	name := fmt.Sprint("passing-", a.random.IntN(2))
	switch a.random.IntN(4) {
	case 0:
		_, _ = call(a.client, (*client).auth, pb.AuthClient.RoleAdd, &pb.AuthRoleAddRequest{Name: name})
	case 1:
		_, _ = call(a.client, (*client).auth, pb.AuthClient.RoleDelete, &pb.AuthRoleDeleteRequest{Role: name})
	case 2:
		_, _ = call(a.client, (*client).auth, pb.AuthClient.UserAdd, &pb.AuthUserAddRequest{Name: name, Password: passwordOf(name), Options: &authpb.UserAddOptions{}})
	default:
		_, _ = call(a.client, (*client).auth, pb.AuthClient.UserDelete, &pb.AuthUserDeleteRequest{Name: name})
	}
}

// changePassword changes the password of passwordUser, and then tries to authenticate with the old and the new password.
func (a *admin) changePassword() {
	former := a.knownPassword
	next := fmt.Sprintf("%s-%d", passwordOf(passwordUser), a.client.step)
	_, err := call(a.client, (*client).auth, pb.AuthClient.UserChangePassword, &pb.AuthUserChangePasswordRequest{Name: passwordUser, Password: next})
	if err == nil {
		a.knownPassword = next
	}
	for _, password := range []string{former, a.knownPassword} {
		if !a.next() {
			return
		}
		_, _ = call(a.client, (*client).auth, pb.AuthClient.Authenticate, &pb.AuthenticateRequest{Name: passwordUser, Password: password})
	}
}
